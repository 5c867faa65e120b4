import { describeCampaigns } from './campaigns.ts'

describeCampaigns('release')
