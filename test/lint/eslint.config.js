import js from '@eslint/js'
import globals from 'globals'

const page = 'cmd/node/internal/console/assets/*.js'

export default [
  js.configs.recommended,
  { ignores: [page], languageOptions: { globals: globals.node } },
  { files: [page, 'test/browser/*.js'], languageOptions: { globals: globals.browser } },
]
