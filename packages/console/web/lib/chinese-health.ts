/** The texts about the load on disks and links, cuts between Raft members, and standby sites. */
export const chineseHealth = {
  'Disk load': '磁盘负载',
  'Link load': '链路负载',
  'CPU load': 'CPU 负载',
  'Disk reads': '磁盘读取',
  saturated: '已饱和',
  'delays sends': '拖慢发送',
  Queries: '查询',
  'Internal work': '内部任务',
  Backups: '备份',
  Repairs: '修复',
  'The disk of {name} delays sends': '{name} 的磁盘正在拖慢发送',
  'The disk of {name} is saturated by reads': '{name} 的磁盘已被读取占满',
  'A sync takes {now} (without background reads: {usual}).':
    '一次刷盘耗时 {now}（无后台读取时：{usual}）。',
  'Sends are not affected.': '发送不受影响。',
  'Background reads are limited to {rate}.': '后台读取已限速为 {rate}。',
  "Check the volume's IOPS and bandwidth limits, and other programs that use it.":
    '请检查存储卷的 IOPS 和带宽上限，以及使用该卷的其他程序。',
  'Reads by purpose:': '按用途划分的读取：',
  'Groups that read most:': '读取最多的消费组：',
  'The link from {name} to {replica} is saturated': '从 {name} 到 {replica} 的链路已饱和',
  '{rate}, with {delay} of queueing on a round trip of {trip}; {size} behind.':
    '{rate}，往返时间 {trip}，另有排队延迟 {delay}；落后 {size}。',
  'Sends wait for this link. Add bandwidth, or reduce the traffic.':
    '发送需要等待此链路。请增加带宽或减少流量。',
  'Sends do not wait for this replica.': '发送无需等待此副本。',
  Standby: '灾备节点',
  'Standby site': '灾备站点',
  replicating: '复制中',
  'not replicating': '复制已中断',
  'Other site': '另一站点',
  'Standby lag': '灾备延迟',
  '{seconds} s': '{seconds} 秒',
  'Unreplicated messages': '未复制的消息',
  standby: '灾备',
  Standbys: '灾备节点',
  'Primary site': '主站点',
  'This is the standby site': '这是灾备站点',
  'It copies the primary site, and serves no producers or consumers.':
    '它复制主站点的数据，不为生产者或消费者提供服务。',
  'Copied from': '复制来源',
  'no connection': '未连接',
  '{address} (disconnected)': '{address}（已断开）',
  'Name in commands': '命令中的名称',
  'Standby ready': '灾备已就绪',
  'Standby not ready': '灾备未就绪',
  'Standby readiness unknown': '灾备就绪状态未知',
  'The standby of {name} is not ready to take over': '{name} 的灾备节点尚未就绪，无法接管',
  'The primary site is not responding': '主站点无响应',
  'Part of the primary site is not responding': '主站点的部分 Broker 无响应',
  'Still replicating: {names}. Try to restart the missing masters first.':
    '仍在复制：{names}。请先尝试重启缺失的 Master。',
  'If the primary site is really lost, switch to this site and move the applications:':
    '如果确认主站点已无法恢复，请切换到本站点并迁移应用：',
  'Expected loss: every message after the last replicated one.':
    '预计丢失：最后一条已复制消息之后的所有消息。',
  '{name}: the last replicated message was stored at {time}. Lag: {lag}.':
    '{name}：最后一条已复制的消息存储于 {time}。延迟：{lag}。',
  '{name}: no message has been replicated. Lag: {lag}.': '{name}：尚未复制任何消息。延迟：{lag}。',
  '{name}: no standby can be promoted.': '{name}：没有可提升的灾备节点。',
  'If it is running, check the link: addresses and details':
    '如果主站点仍在运行，请检查链路：地址和详情',
  'To do: set standbyOf': '待办：设置 standbyOf',
  'Add this line to the configuration of {names}, and restart. Without it, a broker whose volume is replaced starts as a second primary.':
    '请将此行添加到 {names} 的配置中并重启。否则，Broker 更换存储卷后会作为第二个主节点启动。',
  '{name} reports a problem between the sites': '{name} 报告站点之间存在问题',
  'Members cannot reach each other': '成员之间无法互相连接',
  '{from} and {to} cannot reach each other.': '{from} 与 {to} 无法互相连接。',
  '{from} cannot connect to {to}.': '{from} 无法连接到 {to}。',
  'If the leader fails, the group would still elect another one.':
    '如果 Leader 故障，该组仍能选出新的 Leader。',
  'If the leader fails, the group may be unable to elect another one.':
    '如果 Leader 故障，该组可能无法选出新的 Leader。',
  'If the leader fails, the group cannot elect another one.':
    '如果 Leader 故障，该组将无法选出新的 Leader。',
  'Check firewalls, routes and DNS between their Raft ports. Do not restart any member until they are connected.':
    '请检查它们的 Raft 端口之间的防火墙、路由和 DNS。连接恢复之前，请勿重启任何成员。',
}
