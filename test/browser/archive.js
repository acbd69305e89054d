// Shows the console of a cluster that archives its log. The first argument is its destination, a symbolic link.
import { rename, symlink } from 'node:fs/promises'
import { check, logIn, page, redis, run, sees, urls } from './chromium.js'

const destination = process.argv[3]

await run({
  async 'the window and the lag'() {
    await redis('SET', 'k', 'v')
    await page.goto(`${urls.n1}/#cluster`)
    await logIn('default', 'secret')
    await sees('Restorable to any moment from')
    await sees('s behind.')
    await check('archive')
  },

  async 'a destination that fails'() {
    await symlink('/dev/null', `${destination}.next`)
    await rename(`${destination}.next`, destination)
    await redis('SET', 'k', 'later')
    await sees('s behind: ')
    await sees('not a directory')
  },
})
