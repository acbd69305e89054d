import { GlideClient, GlideClusterClient } from '@valkey/valkey-glide'
import { mode, nodes, password, serve } from './serve.js'

const kind = { plain: GlideClient, cluster: GlideClusterClient }[mode]
await serve(await kind.createClient({ addresses: nodes, credentials: { password } }))
