import { render } from 'preact'
import { guardDrafts } from './data/drafts.js'
import { followSettings } from './data/settings.js'
import { watchCluster } from './data/watched.js'
import { App } from './view/app.js'
import { applyTheme } from './view/theme.js'

applyTheme()
const place = document.getElementById('console')!
place.replaceChildren()
render(<App />, place)
watchCluster()
followSettings()
guardDrafts()
