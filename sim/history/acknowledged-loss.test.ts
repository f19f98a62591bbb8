import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import { breachOf } from '../outcome.ts'
import { History } from './history.ts'
import { preparedStates } from './layouts.ts'
import { finish, perform } from './play.ts'
import { Scene } from './scene.ts'

for (const later of [['consume'], ['consume', 'send', 'restart a0']]) {
  test(`a master recovers its log from a slave although the loss was acknowledged, after: ${later.join(', ')}`, async () => {
    const scene = new Scene('async', 1)
    const history = new History(scene, true)
    const play = async (): Promise<void> => {
      await history.start()
      for (const step of [...preparedStates('async').get('filled')!, 'stop a1'])
        await perform(history, step)
      const master = scene.server('a0')
      master.values.acknowledgedLosses = `0-${master.services!.store.maxPhysicalOffset}`
      for (const step of ['delete commitlog of a0', ...later])
        equal(await perform(history, step), true, step)
      await finish(history)
    }
    equal(await breachOf(scene, play()), null)
  })
}
