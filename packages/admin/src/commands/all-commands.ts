import { copyAcl, createAcl, deleteAcl, getAcl, listAcl, updateAcl } from './access/acl-commands.ts'
import { accessCheck, accessGrant, accessRevoke } from './access/grant.ts'
import { accessImport } from './access/import.ts'
import { accessRotate } from './access/rotate.ts'
import { accessAudit, accessEnforce, accessStatus } from './access/status.ts'
import {
  copyUser,
  createUser,
  deleteUser,
  getUser,
  listUser,
  updateUser,
} from './access/user-commands.ts'
import { getBrokerConfig, updateBrokerConfig } from './broker/broker-config.ts'
import { brokerConsumeStats } from './broker/broker-consume-stats.ts'
import { brokerStatus } from './broker/broker-status.ts'
import { haStatus } from './broker/ha-status.ts'
import { cleanExpiredCq, cleanUnusedTopic, deleteExpiredCommitLog } from './broker/housekeeping.ts'
import {
  brokerAcceptLoss,
  brokerAddMember,
  brokerLead,
  brokerMembers,
  brokerRemoveMember,
  brokerSetMembers,
  getBrokerEpoch,
} from './broker/raft-group.ts'
import { brokerResolveDivergence } from './broker/resolve-divergence.ts'
import { retireBroker } from './broker/retire.ts'
import { sendMsgStatus } from './broker/send-msg-status.ts'
import {
  clientList,
  consumerConnection,
  producer,
  producerConnection,
  producerList,
} from './client/connected-clients.ts'
import { clusterCanStop } from './cluster/can-stop.ts'
import { clusterEvents } from './cluster/cluster-events.ts'
import { clusterList } from './cluster/cluster-list.ts'
import { clusterReplicas } from './cluster/cluster-replicas.ts'
import { clusterRt } from './cluster/cluster-rt.ts'
import type { AdminCommand } from './command.ts'
import { exportConfigs } from './export/export-configs.ts'
import { exportMetadata } from './export/export-metadata.ts'
import { exportMetrics } from './export/export-metrics.ts'
import { consumerProgress, groupLag } from './group/consumer-progress.ts'
import { consumerStatus } from './group/consumer-status.ts'
import { deleteSubGroup } from './group/delete-sub-group.ts'
import { groupWhy } from './group/group-why.ts'
import { setConsumeMode } from './group/set-consume-mode.ts'
import { getConsumerConfig, groupList } from './group/show-groups.ts'
import { startMonitoring } from './group/start-monitoring.ts'
import { updateSubGroup } from './group/update-sub-group.ts'
import { updateSubGroupList } from './group/update-sub-group-list.ts'
import { consumeMessage } from './message/consume-message.ts'
import { decodeMessageId } from './message/decode-message-id.ts'
import { dlqList } from './message/dlq.ts'
import { dlqResend, dlqResolve } from './message/dlq-resend.ts'
import { messageFind, messageResend, messageShow } from './message/message-find.ts'
import { printMsg, printMsgByQueue } from './message/print-msg.ts'
import { queryMsgById, queryMsgByUniqueKey } from './message/query-by-id.ts'
import { queryMsgByKey, queryMsgByOffset, queryMsgTraceById } from './message/query-by-key.ts'
import { checkMsgSendRt, sendMessage } from './message/send-message.ts'
import { metadataApply } from './metadata/apply.ts'
import { metadataExport } from './metadata/export.ts'
import { deleteKvConfig, kvGet, kvList, updateKvConfig } from './namesrv/kv.ts'
import { getNamesrvConfig, updateNamesrvConfig } from './namesrv/namesrv-config.ts'
import { addWritePerm, wipeWritePerm } from './namesrv/write-perm.ts'
import { cloneGroupOffset } from './offset/clone-group-offset.ts'
import { getConsumerStatus } from './offset/get-consumer-status.ts'
import {
  groupResetOffset,
  groupSkipMessage,
  resetOffsetByTime,
  skipAccumulatedMessage,
} from './offset/reset-offset.ts'
import { reportingCommand } from './partial-output.ts'
import { siteAwareCommand } from './standby/site-aware.ts'
import { standbyForget, standbyStatus, standbySwitch } from './standby/site-commands.ts'
import { standbyUndo } from './standby/undo-command.ts'
import { standbyResend, standbyUnreplicated } from './standby/unreplicated-commands.ts'
import { queryCq } from './stats/query-cq.ts'
import { statsAll } from './stats/stats-all.ts'
import { allocateMq } from './topic/allocate-mq.ts'
import { deleteTopic } from './topic/delete-topic.ts'
import { topicClusterList, topicDescribe, topicRoute, topicStatus } from './topic/show-topic.ts'
import { nounTopicList, topicList } from './topic/topic-list.ts'
import { updateOrderConf } from './topic/update-order-conf.ts'
import { updateTopic } from './topic/update-topic.ts'
import { updateTopicList } from './topic/update-topic-list.ts'
import { updateTopicPerm } from './topic/update-topic-perm.ts'

/**
 * All commands, grouped by noun, in the order of the help. The comment above each command names the class that mqadmin has
 * for it, and the request codes that it sends.
 */
export const adminCommands: readonly AdminCommand[] = [
  clusterList,
  clusterReplicas,
  clusterRt,
  clusterEvents,
  clusterCanStop,
  standbyStatus,
  standbySwitch,
  standbyUndo,
  standbyUnreplicated,
  standbyResend,
  standbyForget,
  brokerStatus,
  haStatus,
  getBrokerEpoch,
  brokerMembers,
  brokerAddMember,
  brokerRemoveMember,
  brokerSetMembers,
  brokerLead,
  brokerAcceptLoss,
  brokerResolveDivergence,
  getBrokerConfig,
  updateBrokerConfig,
  brokerConsumeStats,
  sendMsgStatus,
  cleanExpiredCq,
  deleteExpiredCommitLog,
  cleanUnusedTopic,
  wipeWritePerm,
  addWritePerm,
  retireBroker,
  topicList,
  nounTopicList,
  updateTopic,
  updateTopicList,
  deleteTopic,
  topicDescribe,
  topicRoute,
  topicStatus,
  topicClusterList,
  updateTopicPerm,
  updateOrderConf,
  allocateMq,
  statsAll,
  queryCq,
  groupList,
  updateSubGroup,
  updateSubGroupList,
  deleteSubGroup,
  setConsumeMode,
  getConsumerConfig,
  groupLag,
  consumerProgress,
  groupWhy,
  consumerConnection,
  consumerStatus,
  startMonitoring,
  groupResetOffset,
  resetOffsetByTime,
  skipAccumulatedMessage,
  groupSkipMessage,
  cloneGroupOffset,
  getConsumerStatus,
  messageFind,
  messageShow,
  messageResend,
  sendMessage,
  checkMsgSendRt,
  consumeMessage,
  printMsg,
  printMsgByQueue,
  queryMsgById,
  queryMsgByUniqueKey,
  queryMsgByKey,
  queryMsgByOffset,
  queryMsgTraceById,
  decodeMessageId,
  dlqList,
  dlqResend,
  dlqResolve,
  producerConnection,
  producer,
  producerList,
  clientList,
  updateKvConfig,
  deleteKvConfig,
  kvGet,
  kvList,
  getNamesrvConfig,
  updateNamesrvConfig,
  metadataExport,
  metadataApply,
  exportMetadata,
  exportConfigs,
  exportMetrics,
  accessGrant,
  accessRevoke,
  accessCheck,
  accessStatus,
  accessEnforce,
  accessRotate,
  accessAudit,
  accessImport,
  listUser,
  getUser,
  createUser,
  updateUser,
  deleteUser,
  copyUser,
  listAcl,
  getAcl,
  createAcl,
  updateAcl,
  deleteAcl,
  copyAcl,
].map((one) => siteAwareCommand(reportingCommand(one)))
