import type { PlantedBug } from './planted-bug.ts'

const POP = 'packages/broker/src/pop'
const TIMER = 'packages/broker/src/timer'

/** Mistakes of consumption by POP, and of messages with a time of delivery. */
export const DELIVERY_BUGS: readonly PlantedBug[] = [
  {
    name: 'in-flight-forgotten',
    simulator: 'cluster:dledger',
    seed: 3,
    what: 'a new leader forgets the messages that consumers had received by POP',
    file: `${POP}/revive-state.ts`,
    find: 'if (known !== null) return',
    replace: 'return',
  },
  {
    name: 'visible-after-a-start',
    simulator: 'cluster:dledger',
    seed: 10,
    what: 'a new leader gives messages to a second consumer before their invisible time is over',
    file: `${POP}/revive-state.ts`,
    find: 'Math.min(invisibleMs, popTime + invisibleMs - clock.wallMs())',
    replace: '0',
  },
  {
    name: 'acknowledged-in-memory',
    simulator: 'cluster:dledger',
    seed: 45,
    what: 'acknowledgements of POP consumers are not written to the log',
    file: `${POP}/done-writer.ts`,
    find: 'if (bits !== 0) {',
    replace: 'if (false) {',
  },
  {
    name: 'revive-offset-runs-ahead',
    simulator: 'cluster:multi-master',
    seed: 3,
    what: 'a start reads the check points of POP from behind those that are not finished',
    file: `${POP}/core/in-flight.ts`,
    find: 'return first === null ? end : Math.min(end, first.reviveOffset)',
    replace: 'return end',
  },
  {
    name: 'offset-before-the-check-point',
    test: {
      file: `${POP}/full-disk.test.ts`,
      name: 'a message is delivered later when its checkpoint finds a full disk',
    },
    what: 'the offset of a POP group moves before the check point of the messages is stored',
    file: `${POP}/receive/pop-task.ts`,
    find: 'const status = reviveLog.appendPoint(point, this, this.pieces.length)',
    replace:
      'this.source.deps.offsets.advance(queue, result.nextBeginOffset); const status = reviveLog.appendPoint(point, this, this.pieces.length)',
  },
  {
    name: 'timers-run-ahead',
    simulator: 'cluster:dledger',
    seed: 13,
    what: 'the progress of timer messages moves before their copies are stored',
    file: `${TIMER}/timer-delivery.ts`,
    find: 'progress.moveTo(firstOffset ?? source.next)',
    replace: 'progress.moveTo(source.next)',
  },
  {
    name: 'timers-forgotten',
    simulator: 'cluster:dledger',
    seed: 13,
    what: 'a new leader begins behind the messages that wait for their time',
    file: `${TIMER}/timer-queue.ts`,
    find: 'this.next = Math.max(progress.from, this.queue.minOffset())',
    replace: 'this.next = this.queue.maxOffset',
  },
  {
    name: 'recall-forgotten',
    simulator: 'cluster:dledger',
    seed: 25,
    what: 'a new leader delivers messages that were recalled',
    file: `${TIMER}/timer-queue.ts`,
    find: 'if ((flags & TIMER_RECALLS) !== 0) waiting.recalls.add(message.recallOf(record))',
    replace: '',
  },
  {
    name: 'delay-by-the-wall-clock',
    simulator: 'cluster:multi-master',
    seed: 51,
    what: 'a delay ends early when the clock is set ahead',
    file: `${TIMER}/core/timer-progress.ts`,
    find: 'return (flags & TIMER_DELAYS) === 0 ? 0 : byMs',
    replace: 'return 0',
  },
]
