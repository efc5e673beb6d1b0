apiVersion: v2
name: kvorum
description: A replicated key-value store that speaks the etcd v3 API
type: application
# Both are the version of kvorum.
version: 0.1.0
appVersion: 0.1.0
kubeVersion: '>=1.27.0-0'
