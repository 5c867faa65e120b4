import { render } from 'preact'
import { App } from './app.tsx'
import { listenToKeys } from './keys.ts'
import { connect } from './live.ts'
import { followAddress } from '../../kit/page/route.ts'
import { applyPreferences } from '../../kit/page/stored.ts'

applyPreferences()
followAddress()
listenToKeys()
connect()
render(<App />, document.getElementById('app')!)
