import { deepEqual } from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'

test('V8 accepts the inlining flags without a warning', () => {
  const script = `
    import { cachedDataVersionTag } from 'node:v8'
    import { raiseInliningBudget } from '${import.meta.resolve('./inlining-budget.ts')}'
    const before = cachedDataVersionTag()
    await raiseInliningBudget()
    console.log(cachedDataVersionTag() === before ? 'unchanged' : 'changed')`
  const { stderr, stdout } = spawnSync(process.execPath, ['-e', script], { encoding: 'utf8' })
  deepEqual({ stderr, stdout }, { stderr: '', stdout: 'changed\n' })
})
