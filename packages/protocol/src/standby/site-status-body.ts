import {
  type BodyCodec,
  bool,
  double,
  list,
  long,
  name,
  nullable,
  optional,
  record,
  text,
} from '../body/codec.ts'
import type { SiteProblem, SiteStatus, StandbyLag, StandbyReport } from './site-status.ts'

const Lag = record<StandbyLag>({ ms: double(), messages: nullable(double()), isEstimate: bool() })

const Problem = record<SiteProblem>({ code: text(), message: text() })

export const SiteStatusBody: BodyCodec<SiteStatus> = record<SiteStatus>({
  role: name(['primary', 'standby'], 'standby'),
  switchedAtMs: long(),
  otherSites: list(text()),
  isMaster: bool(),
  isSwitching: bool(),
  canBePromoted: bool(),
  logEnd: long(),
  lastMessageMs: long(),
  source: nullable(text()),
  lag: nullable(Lag),
  standbys: list(
    record<StandbyReport>({
      address: text(),
      isConnected: bool(),
      lag: Lag,
      lacksStandbyOf: optional(bool()),
    }),
  ),
  reseededAtMs: long(),
  problem: nullable(Problem),
  notReady: optional(list<SiteProblem>(Problem)),
  lacksStandbyOf: optional(bool()),
})
