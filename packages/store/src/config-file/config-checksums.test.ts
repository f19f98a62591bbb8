import { deepEqual, equal, ok, throws } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng, silentLogger } from '@apogee/base'
import { powerCut, SimClock } from '@apogee/env/sim'
import { makeWorld, type World, wait } from '../consume-queue/queues.fixture.ts'
import { DamageReport } from '../damage-report.ts'
import { CONFIG_CHECKSUMS, ConfigChecksums } from './config-checksums.ts'
import { ConfigFile } from './config-file.ts'
import { type DamagePolicy, isMismatch } from './file-state.ts'
import { correctOneBit, versionOf } from './file-version.ts'

const PATH = '/store/config/topics.json'
const CHECKSUMS = `/store/${CONFIG_CHECKSUMS}`
const SINGLE: DamagePolicy = { edits: 'all', repair: 'local' }
const MASTER: DamagePolicy = { edits: 'all', repair: 'replica' }
const REPLICA: DamagePolicy = { edits: 'none', repair: 'replica' }

/** One start of a server that has one file. */
class Run {
  readonly events: string[] = []
  readonly damage = new DamageReport()
  readonly checksums: ConfigChecksums
  readonly file: ConfigFile
  readonly value: number | undefined
  private readonly world: World

  constructor(world: World, policy = SINGLE) {
    const warn = (fields: object): void =>
      void this.events.push((fields as { event: string }).event)
    const log = { ...silentLogger, warn, error: warn }
    const { clock, disk } = world
    const checksums = new ConfigChecksums(CHECKSUMS, { disk, log, damage: this.damage })
    this.world = world
    this.checksums = checksums
    this.file = new ConfigFile(PATH, { disk, clock, onError: () => {}, checksums, policy })
    this.value = this.file.load((text) => JSON.parse(text) as { a: number })?.a
    checksums.open()
    clock.runUntilIdle()
  }

  save(...values: number[]): this {
    for (const a of values)
      equal(
        wait<Error | null>(this.world, (done) => this.file.save(`{"a":${a}}`, done)),
        null,
      )
    return this
  }

  async verify(): Promise<void> {
    const verified = this.checksums.verify().then(() => true)
    do this.world.clock.runUntilIdle()
    while (!(await Promise.race([verified, Promise.resolve(false)])))
  }
}

/** A stopped server whose file has had the values 100, 11 and 2. */
function stored(policy = SINGLE): World {
  const world = makeWorld(1)
  new Run(world, policy).save(100, 11, 2)
  return world
}

function write(world: World, path: string, text: string): void {
  world.clock.after(10, () => {})
  world.clock.runUntilIdle()
  const file = world.disk.open(path, { create: true })
  file.truncate(0)
  file.writeNow(Buffer.from(text), 0)
  file.close()
}

function resultOf({ disk }: World): string {
  const state = new ConfigChecksums(CHECKSUMS, { disk, log: silentLogger }).stateOf(PATH)
  if (isMismatch(state)) return 'damaged'
  return state === 'intact' ? state : 'unchecked'
}

function textOf({ disk }: World, path: string): string {
  return Buffer.from(disk.contents().get(path) ?? []).toString()
}

test('correctOneBit finds every single bit, and rejects two', () => {
  const bytes = Buffer.from('{"offsetTable":{"orders@g":{0:2}}}')
  const version = versionOf([bytes])
  for (let bit = 0; bit < bytes.length * 8; bit++) {
    const damaged = Buffer.from(bytes)
    damaged[bit >> 3]! ^= 1 << (bit & 7)
    deepEqual(correctOneBit(damaged, version), bytes)
    damaged[((bit >> 3) + 1) % bytes.length]! ^= 1
    equal(correctOneBit(damaged, version), null)
  }
})

test('a clean start reports and writes nothing', () => {
  const world = stored()
  const before = world.disk.stat(CHECKSUMS)
  const run = new Run(world)
  deepEqual([run.value, run.events, resultOf(world)], [2, [], 'intact'])
  deepEqual(world.disk.stat(CHECKSUMS), before)
})

test('bit rot is corrected, in the file too', () => {
  const world = stored()
  world.disk.corrupt(PATH, 5, 4)
  equal(resultOf(world), 'damaged')
  const { damage, value } = new Run(world)
  deepEqual(
    [value, damage.repairedByKind.table, damage.open, resultOf(world)],
    [2, 1, [], 'intact'],
  )
})

test('an edit is used and reported once, unless the policy excludes it', () => {
  const cases = [
    [SINGLE, 6, 6],
    [SINGLE, 77, 77],
    [MASTER, 6, 6],
    [MASTER, 11, 11],
    [MASTER, 77, 77],
    [REPLICA, 6, 2],
    [REPLICA, 77, 11],
  ] as const
  for (const [policy, edited, expected] of cases) {
    const world = stored()
    write(world, PATH, `{"a":${edited}}`)
    const { damage, events, value } = new Run(world, policy)
    equal(value, expected)
    equal(damage.foundByKind.table, 1)
    if (edited !== expected) continue
    deepEqual([events, damage.open.length], [['config_file_changed'], 1])
    deepEqual(new Run(world, policy).events, [])
  }
})

test('saves by a broker without checksums cause no alarm', () => {
  for (const policy of [SINGLE, MASTER, REPLICA]) {
    for (const values of [[6], [11], [3, 6], [50, 60, 70]]) {
      const world = stored()
      const earlier = new ConfigFile(PATH, { ...world, onError: () => {} })
      for (const a of values) wait(world, (done) => earlier.save(`{"a":${a}}`, done))
      equal(resultOf(world), 'unchecked')
      const run = new Run(world, policy)
      deepEqual([run.value, run.events, resultOf(world)], [values.at(-1), [], 'intact'])
    }
  }
})

/** Each save of Apache's broker rotates the backup, even if the content is the same. */
function runApache(world: World, values: readonly number[]): void {
  write(world, '/store/lock', 'lock by Apogee\n')
  for (const a of values) {
    write(world, `${PATH}.bak`, textOf(world, PATH))
    write(world, PATH, `{"a":${a}}`)
  }
}

test("saves by Apache's broker cause no alarm if they repeat earlier contents", () => {
  for (const policy of [SINGLE, MASTER, REPLICA]) {
    for (const values of [
      [11, 11],
      [100, 100],
      [100, 11],
      [11, 70],
      [100, 70],
    ]) {
      const world = stored()
      runApache(world, values)
      equal(resultOf(world), 'unchecked')
      const run = new Run(world, policy)
      deepEqual([run.value, run.events, resultOf(world)], [values.at(-1), [], 'intact'])
    }
  }
})

test("a run of Apache's broker does not hide damage to a file that it has not saved", () => {
  for (const text of ['{"a":11}', '{"a":70}', '{"a"']) {
    const world = stored()
    runApache(world, [])
    write(world, PATH, text)
    equal(resultOf(world), 'damaged')
  }
})

const LOSSES: Record<string, [(world: World) => void, number | undefined]> = {
  deleted: [({ disk }) => disk.remove(PATH), 11],
  emptied: [(world) => write(world, PATH, ''), 11],
  truncated: [(world) => write(world, PATH, '{"a"'), 11],
  reverted: [({ disk }) => disk.overwrite(PATH, Buffer.from('{"a":11}')), 11],
  'zeroed inside a string': [(world) => write(world, PATH, '{"\0":2}'), 11],
  'deleted with its backup': [
    ({ disk }) => {
      for (const path of [PATH, `${PATH}.bak`]) disk.remove(path)
    },
    undefined,
  ],
}

for (const [name, [harm, older]] of Object.entries(LOSSES)) {
  test(`a file that was ${name} is lost, awaits a replica, or is restored from its copy`, () => {
    const [single, replica, copied] = [stored(), stored(), stored({ ...SINGLE, keepsCopy: true })]
    write(copied, '/store/config/other', '')
    for (const world of [single, replica, copied]) harm(world)
    equal(resultOf(single), 'damaged')
    const alone = new Run(single)
    deepEqual([alone.value, alone.damage.open.map(({ isLost }) => isLost)], [older, [true]])
    single.disk.remove(`${PATH}.rejected`)
    deepEqual(new Run(single).events, [])

    new Run(replica, REPLICA).save(12)
    const restarted = new Run(replica, REPLICA).save(2)
    ok(restarted.file.substitute !== undefined, 'a restart must not end the wait')
    restarted.file.endRepair(true)
    replica.disk.remove(`${PATH}.rejected`)
    replica.clock.runUntilIdle()
    deepEqual([restarted.damage.open, new Run(replica, REPLICA).events], [[], []])

    equal(new Run(copied, { ...SINGLE, keepsCopy: true }).value, 2)
  })

  test(`a file that was ${name} while the server runs is rewritten from memory`, async () => {
    const world = stored()
    const run = new Run(world)
    harm(world)
    const harmed = textOf(world, PATH)
    await run.verify()
    deepEqual([run.damage.repairedByKind.table, run.damage.open], [1, []])
    equal(textOf(world, `${PATH}.damaged`) + textOf(world, `${PATH}.rejected`), harmed)
    world.disk.remove(`${PATH}.rejected`)
    const next = new Run(world)
    deepEqual([next.value, next.events], [2, []])
  })
}

test('a damaged file without an intact backup stops every start', () => {
  const world = stored()
  for (const path of [PATH, `${PATH}.bak`]) world.disk.corrupt(path, 0, 5)
  for (let start = 0; start < 2; start++)
    throws(() => new Run(world), { code: 'CONFIG_FILE_DAMAGED' })
})

test('damaged checksums and backups are replaced, and cost no content', async () => {
  const world = stored()
  world.disk.corrupt(CHECKSUMS, 20, 1)
  equal(resultOf(world), 'unchecked')
  const run = new Run(world, REPLICA)
  equal(run.value, 2)
  for (const path of [CHECKSUMS, `${PATH}.bak`]) world.disk.corrupt(path, 5, 1)
  await run.verify()
  deepEqual([run.damage.repairedByKind.table, run.damage.open, resultOf(world)], [3, [], 'intact'])
})

test('a power cut at any step of a save causes no alarm', () => {
  for (let seed = 1; seed <= 200; seed++) {
    const world = makeWorld(seed)
    const prng = new Prng(seed)
    const run = new Run(world).save(...[100, 11, 11, 2].slice(prng.below(4)))
    let isSaved = false
    run.file.save('{"a":6}', () => {
      isSaved = true
    })
    for (let steps = prng.below(14); steps > 0; steps--) world.clock.step()
    const clock = new SimClock()
    const disk = world.disk.crash(powerCut(prng.fork()), clock)
    const { events, value } = new Run({ ...world, clock, disk }, REPLICA)
    ok(value === 6 || (value === 2 && !isSaved), `seed ${seed}: ${value}`)
    deepEqual(events, [], `seed ${seed}`)
  }
})

test('a valid edit is used, or kept and reported, whatever follows it and whatever its time', async () => {
  for (let seed = 1; seed <= 300; seed++) {
    const prng = new Prng(seed)
    const policy = { ...[SINGLE, MASTER, REPLICA][seed % 3]!, keepsCopy: prng.chance(0.5) }
    const world = stored(policy)
    let run = new Run(world, policy)
    const edited = [6, 11, 777][prng.below(3)]!
    const text = `{"a":${edited}}`
    const hasNewTime = edited === 6 || prng.chance(0.5)
    if (hasNewTime) write(world, PATH, text)
    else world.disk.overwrite(PATH, Buffer.from(text))
    if (prng.chance(0.5)) await run.verify()
    if (prng.chance(0.5)) wait(world, (done) => run.file.save([Buffer.from('{"a":2}')], done))
    const isChanged = prng.chance(0.3)
    if (isChanged) run.save(30, 40)
    run = new Run(world, policy)
    if (isChanged) equal(run.value, 40, `seed ${seed}`)
    if (policy.edits === 'all' && !isChanged && (hasNewTime || edited === 777))
      equal(run.value, edited, `seed ${seed}`)
    else {
      const kept = run.checksums.kept.rejected.map((path) => textOf(world, path))
      deepEqual([kept, run.events.includes('config_file_rejected')], [[text], true], `seed ${seed}`)
    }
  }
})

test('the five latest rejected versions are kept', () => {
  const world = stored()
  const run = new Run(world)
  for (let i = 0; i < 7; i++) {
    write(world, PATH, `[${i}]`)
    run.save(20 + i)
  }
  equal(run.checksums.kept.rejected.map((path) => textOf(world, path)).join(''), '[6][5][4][3][2]')
})
