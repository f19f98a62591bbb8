import { checkBrokerRooms } from './broker-rooms.ts'
import { checkBrokerTopology } from './broker-topology.ts'
import type { Checkout } from './checkout.ts'
import type { Finding } from './finding.ts'
import { checkCycles, checkDeadFiles, checkFolderCycles, checkLayers } from './layer-rules.ts'
import type { LongFiles } from './long-files.ts'
import { reachOf } from './reach.ts'
import {
  checkForms,
  checkLeftovers,
  checkLines,
  checkLongFiles,
  checkNames,
  checkPackageShape,
  checkSizes,
  checkSubjects,
} from './style-rules.ts'
import { checkWorld } from './world-rules.ts'

/** Runs all rules on a checkout. Returns the findings sorted by file and line. */
export function runRules(checkout: Checkout, longFiles: LongFiles = {}): Finding[] {
  const reach = reachOf(checkout)
  const findings = [
    ...checkLayers(checkout, reach),
    ...checkBrokerRooms(checkout, reach),
    ...checkBrokerTopology(checkout, reach),
    ...checkCycles(checkout),
    ...checkFolderCycles(checkout, reach),
    ...checkDeadFiles(checkout, reach),
    ...checkWorld(checkout, reach),
    ...checkSizes(checkout, longFiles),
    ...checkLongFiles(checkout, longFiles),
    ...checkNames(checkout),
    ...checkLines(checkout),
    ...checkSubjects(checkout),
    ...checkLeftovers(checkout),
    ...checkForms(checkout),
    ...checkPackageShape(checkout),
  ]
  return findings.toSorted((a, b) => a.path.localeCompare(b.path) || a.line - b.line)
}
