import { describeCampaigns } from './campaigns.ts'

describeCampaigns('search')
