export * from './access/requests.ts'
export * from './access/users.ts'
export * from './access/users-file.ts'
export * from './backup/data-setting-changes.ts'
export * from './backup/data-settings.ts'
export * from './backup/requests.ts'
export { type BodySource, decodeBodySteps, encodeBodySteps, sourceJson } from './body/body-steps.ts'
export { type BodyCodec, type BodyEntry, decodeBody, encodeBody } from './body/codec.ts'
export * from './body/connection.ts'
export * from './body/damage.ts'
export { deflateSteps } from './body/deflate-steps.ts'
export * from './body/deletion-records.ts'
export * from './body/group-sums.ts'
export * from './body/ha-runtime-info.ts'
export * from './body/heartbeat.ts'
export * from './body/heartbeat-problems.ts'
export * from './body/history.ts'
export { parseFastjson } from './body/json-reader.ts'
export { JsonMap, type JsonValue } from './body/json-value.ts'
export {
  JSON_PIECE_LENGTH,
  JsonItems,
  JsonMembers,
  type JsonOutput,
  JsonPairs,
  jsonText,
  writeFastjson,
  writeJsonSteps,
} from './body/json-writer.ts'
export * from './body/leases.ts'
export * from './body/lists.ts'
export * from './body/lite.ts'
export * from './body/load.ts'
export * from './body/message-queue.ts'
export * from './body/offset.ts'
export * from './body/permitted.ts'
export * from './body/pop.ts'
export * from './body/properties-text.ts'
export * from './body/proxies.ts'
export { TopicQueueMappingInfo } from './body/queue-mapping.ts'
export * from './body/register-broker.ts'
export * from './body/route.ts'
export * from './body/runtime-keys.ts'
export * from './body/setting-descriptions.ts'
export { decodeSettingList, encodeSettingList } from './body/setting-list.ts'
export {
  SilentFailureSummaries,
  type SilentFailureSummary,
  SilentFailuresHeader,
} from './body/silent-failures.ts'
export * from './body/stats.ts'
export * from './body/subscription-group.ts'
export * from './body/topic-config.ts'
export * from './body/topic-traffic.ts'
export * from './body/unread.ts'
export * from './body/unregister.ts'
export { type ClientTraits, clientTraits } from './code/client-traits.ts'
export { LanguageCode, languageCode, languageName } from './code/language-code.ts'
export {
  ApogeeRequestCode,
  isKnownRequestCode,
  RequestCode,
  type RequestCodeName,
  requestCodeName,
} from './code/request-code.ts'
export {
  OUTCOME_UNKNOWN,
  ResponseCode,
  type ResponseCodeName,
  responseCodeName,
} from './code/response-code.ts'
export { CURRENT_VERSION, Version, VersionGate } from './code/version.ts'
export { OffsetRanges } from './dead-letters/offset-ranges.ts'
export * from './dead-letters/reasons.ts'
export * from './dead-letters/requests.ts'
export * from './dead-letters/resent-message.ts'
export { PropertyBytesLookup } from './filter/property-lookup.ts'
export { compileSql, SqlFilter } from './filter/sql/sql-filter.ts'
export {
  buildSubscription,
  ExpressionType,
  isTagType,
  matchesSubscription,
  normalizeSubscription,
  SUB_ALL,
  TagFilter,
} from './filter/subscription.ts'
export { AckFields, decodeAck } from './frame/ack-request.ts'
export { encodeFrame, type FrameContent, frameSize, writeFrameInto } from './frame/encode.ts'
export { FIELDS_MAX, Frame, FrameFlag, SerializeType } from './frame/frame.ts'
export { PullReply, pullReplySizeMax, writePullReplyHead } from './frame/pull-reply.ts'
export { decodePull, PullFields } from './frame/pull-request.ts'
export { emptyReplySizeMax, writeEmptyReply } from './frame/reply-writer.ts'
export { FrameScanner } from './frame/scanner.ts'
export { SendReply, sendReplySizeMax, writeSendReply } from './frame/send-reply.ts'
export { decodeSend, SendFields } from './frame/send-request.ts'
export {
  type SendContent,
  type SendSigner,
  SendTemplate,
  type SharedSendFields,
  SIGNATURE_SIZE,
} from './frame/send-template.ts'
export {
  APACHE_FIRST_BYTE,
  APACHE_REPORT_SIZE,
  APACHE_TRANSFER_HEADER_SIZE,
  ApacheReportReader,
  ApacheTransferReader,
  apacheRequestOffset,
  TRANSFER_BYTES,
  TRANSFER_HEADER,
  TRANSFER_NONE,
  writeApacheReport,
  writeApacheTransferHeader,
} from './ha/apache-transfer.ts'
export {
  DIVERGENCE_KEY_PREFIX,
  divergenceHint,
  divergencesOf,
  divergenceText,
  GiveUpDivergedLogRequestHeader,
  type HaDivergence,
} from './ha/ha-divergence.ts'
export {
  encodeHaFrame,
  HA_CHECK_MAX,
  HA_DATA_AT,
  HA_DATA_HEAD_SIZE,
  HA_DATA_MAX,
  HA_HASH_SIZE,
  HA_HEADER_SIZE,
  HA_LOST_TAIL_MAGIC,
  HA_MAGIC_SIZE,
  HA_MASTER_MAGIC,
  HA_NONCE_SIZE,
  HA_PROOF_SIZE,
  HA_SLAVE_MAGIC,
  HA_STANDBY_MAGIC,
  HA_VERSION,
  HA_WITH_RECEIPTS,
  HaFrameType,
  sealHaData,
  sealHaFrame,
} from './ha/ha-frame.ts'
export { HaFrameReader } from './ha/ha-frame-reader.ts'
export {
  decodeHaCheck,
  decodeHaChecked,
  decodeHaGreeting,
  decodeHaLogEnd,
  decodeHaRefusal,
  encodeHaCheck,
  encodeHaChecked,
  encodeHaGreeting,
  encodeHaRefusal,
  type HaGreeting,
  type HaRefusal,
  splitHaWelcome,
} from './ha/ha-messages.ts'
export {
  decodeHaStoreNote,
  decodeHaVerdict,
  encodeHaNote,
  HA_WITH_NOTES,
  type HaLogPart,
  type HaLoss,
  type HaStoreNote,
  type HaVerdict,
} from './ha/ha-notes.ts'
export * from './header/broker.ts'
export * from './header/client.ts'
export * from './header/group.ts'
export * from './header/lite.ts'
export * from './header/namesrv.ts'
export * from './header/offset.ts'
export * from './header/page.ts'
export * from './header/pop.ts'
export * from './header/read.ts'
export * from './header/send.ts'
export * from './header/store-claim.ts'
export {
  decodeHeader,
  type ExtFields,
  encodeHeader,
  type HeaderInput,
  type HeaderOf,
  type HeaderTable,
  RpcRequestHeader,
} from './header/table.ts'
export * from './header/topic.ts'
export {
  type Attribute,
  alterAttributes,
  isDedupKey,
  limitOf,
  parseAttributeChanges,
  TOPIC_ATTRIBUTES,
} from './message/attributes.ts'
export {
  BATCH_OK,
  BatchEntryView,
  type BatchMessage,
  batchEntrySize,
  batchSize,
  checkBatch,
  encodeBatch,
  inspectBatchEntry,
  writeBatch,
  writeBatchEntry,
} from './message/batch.ts'
export { bodyCrc, combineCrcs, crcWorkspace, rangeCrc } from './message/body-crc.ts'
export {
  compress,
  compressionProblem,
  decompress,
  inflateHeaderless,
  plainBody,
  shownBody,
} from './message/compression.ts'
export { DelayLevels, parseDelayLevels } from './message/delay-level.ts'
export { GROUP_ATTRIBUTES } from './message/group-attributes.ts'
export {
  addressBytes,
  formatAddress,
  formatHost,
  type Host,
  hostBytes,
  overwriteHost,
  parseHost,
  readHost,
} from './message/host.ts'
export * from './message/key-queues.ts'
export { apacheLiteEntry } from './message/lite-entry.ts'
export * from './message/lite-queue.ts'
export { KEY_SEPARATOR, MessageConst, ONS_DELIVER_MS, splitKeys } from './message/message-const.ts'
export {
  formatOffsetMsgId,
  parseOffsetMsgId,
  parseUniqKey,
  UniqKeySource,
  uniqKeyTimeMs,
} from './message/message-ids.ts'
export { withNamespace, withoutNamespace } from './message/namespace.ts'
export {
  formatPerm,
  isInherited,
  isReadable,
  isValidPerm,
  isWriteable,
  PermName,
} from './message/perm-name.ts'
export * from './message/pop-extra-info.ts'
export { AS_STORED_FIELD } from './message/pop-extra-info.ts'
export { formatProperties, parseProperties, propertyFits } from './message/properties.ts'
export {
  copyProperties,
  findProperty,
  hasOnlyOtherProperties,
  PropertyNameSet,
  PropertySlot,
  PropertySpan,
  PropertySpans,
  scanProperties,
  slotMask,
  slotNames,
} from './message/property-bytes.ts'
export {
  bodySizeOffset,
  bornHostSize,
  inspectRecord,
  PROPERTIES_MAX_SIZE,
  RECORD_BLANK,
  RECORD_BLANK_MIN_SIZE,
  RECORD_BODY_CRC,
  RECORD_BORN_HOST,
  RECORD_BORN_TIMESTAMP,
  RECORD_FLAG,
  RECORD_MAGIC,
  RECORD_MAGIC_BLANK,
  RECORD_MAGIC_V1,
  RECORD_MAGIC_V2,
  RECORD_MIN_SIZE,
  RECORD_OK,
  RECORD_PHYSICAL_OFFSET,
  RECORD_QUEUE_ID,
  RECORD_QUEUE_OFFSET,
  RECORD_SHORT,
  RECORD_SYS_FLAG,
  RECORD_TOTAL_SIZE,
  RECORD_V1_TOPIC_MAX_SIZE,
  RecordFields,
  RecordView,
  recordCrcHolds,
  recordSize,
  storeHostSize,
  storeTimestampOffset,
  writeRecordFields,
  writeRecordTopic,
} from './message/record.ts'
export {
  decodeRecord,
  decodeRecords,
  encodeRecord,
  type MessageExt,
  offsetMsgIdOf,
} from './message/record-codec.ts'
export {
  dropTrailer,
  endsWithTrailer,
  isTrailerAt,
  TRAILER_PROBE_SIZE,
  TRAILER_SIZE,
  trailerHolds,
  trailerValue,
  withoutTrailer,
  writeTrailer,
} from './message/record-trailer.ts'
export * from './message/retry-owner.ts'
export { compareQueues, shareAveragely, shareByCircle } from './message/share-queues.ts'
export {
  CompressionType,
  compressionTypeOf,
  MessageSysFlag,
  PullSysFlag,
  transactionValueOf,
  withCompression,
} from './message/sys-flag.ts'
export * from './message/system-properties.ts'
export {
  DLQ_GROUP_TOPIC_PREFIX,
  dlqTopicOf,
  HOLDING_TOPICS,
  isDlqTopic,
  isNotAllowedSendTopic,
  isRetryTopic,
  isReviveTopic,
  isSystemGroup,
  isSystemTopic,
  RAFT_CONTROL_TOPIC,
  RETRY_GROUP_TOPIC_PREFIX,
  replyTopicOf,
  retryTopicOf,
  reviveTopicOf,
  SystemTopic,
  validateGroup,
  validateTopic,
} from './message/topic.ts'
export * from './message/used-options.ts'
export * from './message/waiting.ts'
export { zstdFrameEnd } from './message/zstd-frame.ts'
export * from './standby/saved-tails.ts'
export * from './standby/site-status.ts'
export * from './standby/site-status-body.ts'
export { FieldKeys } from './text/field-keys.ts'
export { unescapeJson } from './text/json-text.ts'
