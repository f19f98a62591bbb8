import { equal } from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'

test('an error of an end-of-event task is an uncaught exception, and later tasks still run', () => {
  const program = `
    import { atEndOfEvent } from ${JSON.stringify(import.meta.resolve('./end-of-event.ts'))}
    process.on('uncaughtException', (error, origin) => console.log(origin, error.message))
    atEndOfEvent(() => { throw new Error('bug') })
    atEndOfEvent(() => console.log('next'))`
  const output = execFileSync(process.execPath, ['--input-type=module', '-e', program])
  equal(String(output), 'next\nuncaughtException bug\n')
})
