import { deepEqual } from 'node:assert/strict'
import { after, test } from 'node:test'
import { endAllProcesses } from '../harness/processes.ts'
import { startSingle } from './clusters.ts'
import { startChromium, Visitor } from './visitor.ts'

const [scene, browser] = await Promise.all([startSingle(), startChromium()])
after(async () => {
  await Promise.all([browser.close(), scene.close()])
  await endAllProcesses()
})
await scene.topic('orders', 1)
await scene.idleGroup('billing', 'orders')

for (const [kind, name, attribute] of [
  ['topics', 'orders', 'message.ttl'],
  ['groups', 'billing', 'max.receive.tps'],
] as const) {
  test(`${attribute} is validated, set, shown and removed [full]`, async () => {
    const visitor = await Visitor.arrive(browser, `${scene.url}#/${kind}/${name}`)
    const save = async (text: string): Promise<unknown> => {
      await visitor.fill(attribute, text)
      await visitor.press('Save')
      await visitor.page.locator('dialog').waitFor({ state: 'hidden' })
      return (await scene.admin[kind].describe(name)).results.map(({ value }) =>
        value.attributes.get(attribute),
      )
    }
    await visitor.press('Edit attributes')
    await visitor.check()
    await visitor.fill(attribute, 'soon')
    await visitor.press('Save')
    await visitor.sees(/must be an integer/)
    deepEqual(await save('777777'), ['777777'])
    await visitor.sees('777777')
    if (kind === 'topics') {
      await visitor.sees('72 h')
      await visitor.sees(/Retention is shorter than message\.ttl/)
    }
    await visitor.press('Edit attributes')
    deepEqual(await save(''), [undefined])
  })
}
