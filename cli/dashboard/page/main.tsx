import { render } from 'preact'
import { App } from './app.tsx'
import { listenToKeys } from './keys.ts'
import { connect } from './live.ts'
import { followAddress } from './route.ts'
import { applyPreferences } from './stored.ts'

applyPreferences()
followAddress()
listenToKeys()
connect()
render(<App />, document.getElementById('app')!)
