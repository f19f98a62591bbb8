// Frames and bodies carry a version as its ordinal in MQVersion. From 4.0.0 on the ordinals are regular: each patch has a
// snapshot and a release, each minor version has ten patches, and each major version has ten minor ones.

/** Ordinal of V4_0_0_SNAPSHOT. */
const REGULAR_FROM = 212
/** Ordinal of HIGHER_VERSION, which stands for all versions after V5_9_9. */
const HIGHER = 612

/** Returns the name of a version as mqadmin prints it, such as `V5_3_3`, or `#37` for versions before 4.0. */
export function versionName(ordinal: number): string {
  if (ordinal < REGULAR_FROM) return `#${ordinal}`
  if (ordinal >= HIGHER) return 'HIGHER_VERSION'
  const place = ordinal - REGULAR_FROM
  const minor = Math.floor(place / 20)
  const patch = Math.floor((place % 20) / 2)
  const snapshot = place % 2 === 0 ? '_SNAPSHOT' : ''
  return `V${4 + Math.floor(minor / 10)}_${minor % 10}_${patch}${snapshot}`
}
