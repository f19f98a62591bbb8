// For tests in other packages.
export { ManualClock } from './manual-clock.ts'
export { countPorts, type PortCounts } from './port-counts.ts'
export { assertShortTurns, longestTurn, TURN_STEPS_MAX, type Turn } from './turn-work.ts'
