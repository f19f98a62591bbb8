// Entries of GET_BROKER_RUNTIME_INFO that show whether a broker accepts sends. Apache and Apogee up to 0.9.0 have neither.

/** Why the broker would reject sends as a master, whatever its role: `disk: REASON`, `setting: REASON`, or empty. */
export const SEND_OBSTACLE_KEY = 'sendObstacle'

/** Why a master rejects sends because of its replicas: no quorum, or too few in sync. Otherwise empty. */
export const WRITE_REFUSAL_KEY = 'writeRefusal'
