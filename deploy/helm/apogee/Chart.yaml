apiVersion: v2
name: apogee
description: A RocketMQ-compatible broker cluster, by default a Raft group with access control
type: application
version: 0.10.0
appVersion: 0.10.0
kubeVersion: ">=1.27.0-0"
keywords: [rocketmq, messaging, queue, raft]
