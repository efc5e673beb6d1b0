/** For what is promised: files below packages/ that show it, with the name of a test where a file has several. */
export type Evidence = Readonly<Record<string, readonly string[]>>

/** By the ids of docs/compatibility.md. */
export const DEVIATIONS: Evidence = {
  'txn-put-and-delete': ['cli/test/process/differential.test.ts deviations are as they are written down'],
  'txn-negative-revision': ['cli/test/process/differential.test.ts deviations are as they are written down'],
  'txn-depth': ['protocol/test/conversions.test.ts transactions'],
  'compare-enum': ['protocol/test/conversions.test.ts compares: defaults and enums'],
  'range-sort-enum': ['server/test/grpc.test.ts refusals have their status'],
  'answer-size': ['machine/test/longCommands.test.ts an answer that is too large is refused'],
  'serializable-shards': ['node/src/reads/oracleReads.ts'],
  'watch-id-reuse': ['cli/test/process/differential.test.ts watches: where kvorum differs'],
  'watch-id-size': ['protocol/test/conversions.test.ts requests of watches'],
  'watch-negative-start': ['cli/test/process/differential.test.ts watches: where kvorum differs'],
  'watch-progress': [
    'node/test/cluster.test.ts watchers see every revision once',
    'cli/test/differential/watches.ts',
  ],
  'watch-half-close': ['server/test/grpc.test.ts watch: half-closed streams live as long as their watches'],
  'auth-before-checks': ['cli/test/process/differential.test.ts deviations are as they are written down'],
  'auth-empty-range': ['cli/test/process/differential.test.ts deviations are as they are written down'],
  'auth-empty-key': ['cli/test/process/differential.test.ts deviations are as they are written down'],
  'auth-nested-txn': ['cli/test/process/differential.test.ts deviations are as they are written down'],
  'auth-txn-prev': ['cli/test/process/differential.test.ts deviations are as they are written down'],
  'auth-regrant': ['placement/test/auth.test.ts a permission that is granted again'],
  'auth-empty-txn': ['cli/test/process/differential.test.ts deviations are as they are written down'],
  'auth-no-password': ['cli/test/process/differential.test.ts deviations are as they are written down'],
  'auth-given-hash': ['server/test/bcrypt.test.ts a password that is changed by its hash alone'],
  'campaign-lost-key': ['server/test/recipes.test.ts a candidate whose key has gone while it waited'],
  'auth-role-root': ['cli/test/process/differential.test.ts deviations are as they are written down'],
  'hash-at-compacted': ['cli/test/process/differential.test.ts deviations are as they are written down'],
  'auth-open-watches': [
    'cli/test/differential/revocation.ts',
    'server/test/auth.test.ts watches: decided when made',
  ],
  'auth-everywhere': [
    'server/test/authMatrix.test.ts every RPC over',
    'server/test/pastCves.test.ts GHSA-xg4h-6gfc-h4m8',
  ],
  'auth-old-token': ['server/test/authMatrix.test.ts every RPC has a row'],
  'auth-backoff': [
    'server/test/auth.test.ts wrong passwords at the server: known and unknown users alike, and nobody else',
  ],
  'lease-ttl-min': ['server/test/config.test.ts defaults'],
  'lease-cap': ['node/test/cluster.test.ts leases beyond the bound'],
  'gateway-errors': ['server/test/gateway.test.ts refusals: both shapes, the right status'],
  'gateway-trailing': ['cli/test/process/differential.test.ts deviations are as they are written down'],
  'member-unstarted': ['cli/test/process/membership.test.ts from one member to three under load'],
  'recipe-codes': [
    'server/test/recipes.test.ts lock: refusals come through, and a wait is not a request under way',
  ],
  'gateway-base64': ['protocol/test/json.test.ts'],
  'watch-nothing': ['server/test/gateway.test.ts watch: requests in a sequence, cancelled by the client'],
  'http-shapes': ['server/test/gateway.test.ts methods, paths, CORS'],
  'gateway-malformed': ['protocol/test/json.test.ts', 'cli/test/differential/malformed.ts'],
  'gateway-412': ['protocol/test/tables.test.ts statuses'],
  'member-id-taken': ['cli/test/differential/deviations.ts'],
  'member-update': ['placement/test/members.test.ts a learner becomes a voter, and addresses change'],
  'max-learners': ['node/test/learners.test.ts the bound of the member that is asked'],
  'snapshot-passwords': ['cli/test/process/roundTripAuth.test.ts'],
  'snapshot-tombstones': ['machine/test/restore.test.ts'],
}

/** Of every call of etcd, by its name. */
export const CALLS: Evidence = {
  'etcdserverpb.KV/Range': [
    'cli/test/process/differential.test.ts the same operations have the same answers from etcd',
  ],
  'etcdserverpb.KV/RangeStream': ['server/test/rangeStream.test.ts a range in pieces of one revision'],
  'etcdserverpb.KV/Put': [
    'cli/test/process/differential.test.ts the same operations have the same answers from etcd',
  ],
  'etcdserverpb.KV/DeleteRange': [
    'cli/test/process/differential.test.ts the same operations have the same answers from etcd',
  ],
  'etcdserverpb.KV/Txn': [
    'cli/test/process/differential.test.ts the same operations have the same answers from etcd',
  ],
  'etcdserverpb.KV/Compact': [
    'cli/test/process/differential.test.ts the same operations have the same answers from etcd',
  ],
  'etcdserverpb.Watch/Watch': [
    'cli/test/process/differential.test.ts the same operations have the same answers from etcd',
  ],
  'etcdserverpb.Lease/LeaseGrant': [
    'cli/test/process/differential.test.ts the same operations have the same answers from etcd',
  ],
  'etcdserverpb.Lease/LeaseRevoke': [
    'cli/test/process/differential.test.ts the same operations have the same answers from etcd',
  ],
  'etcdserverpb.Lease/LeaseKeepAlive': [
    'cli/test/process/differential.test.ts the same operations have the same answers from etcd',
  ],
  'etcdserverpb.Lease/LeaseTimeToLive': [
    'cli/test/process/differential.test.ts the same operations have the same answers from etcd',
  ],
  'etcdserverpb.Lease/LeaseLeases': [
    'cli/test/process/differential.test.ts the same operations have the same answers from etcd',
  ],
  'etcdserverpb.Cluster/MemberAdd': ['cli/test/process/membership.test.ts', 'placement/test/members.test.ts'],
  'etcdserverpb.Cluster/MemberRemove': [
    'cli/test/process/membership.test.ts the leader is removed under load',
  ],
  'etcdserverpb.Cluster/MemberUpdate': [
    'placement/test/members.test.ts',
    'peer/test/join.test.ts peers come, move and go',
  ],
  'etcdserverpb.Cluster/MemberList': ['server/test/grpc.test.ts cluster, status, health, groups'],
  'etcdserverpb.Cluster/MemberPromote': [
    'cli/test/process/membership.test.ts a learner takes part in nothing',
  ],
  'etcdserverpb.Maintenance/Alarm': [
    'server/test/maintenance.test.ts Alarm',
    'cli/test/process/quota.test.ts etcdctl fills a small quota on three nodes, and makes room again',
  ],
  'etcdserverpb.Maintenance/Status': ['server/test/maintenance.test.ts Status has every field'],
  'etcdserverpb.Maintenance/Defragment': ['server/test/maintenance.test.ts hashes and defragmentation'],
  'etcdserverpb.Maintenance/Hash': ['server/test/maintenance.test.ts hashes and defragmentation'],
  'etcdserverpb.Maintenance/HashKV': ['node/test/alarms.test.ts hashes are equal'],
  'etcdserverpb.Maintenance/Snapshot': ['server/test/grpc.test.ts refusals have their status'],
  'etcdserverpb.Maintenance/MoveLeader': [
    'cli/test/process/membership.test.ts a learner takes part in nothing',
  ],
  'etcdserverpb.Maintenance/Downgrade': [
    'server/test/maintenance.test.ts downgrades: the checks and their order',
    'node/test/downgrade.test.ts',
  ],
  'etcdserverpb.Auth/AuthEnable': ['server/test/authMatrix.test.ts every RPC has a row'],
  'etcdserverpb.Auth/AuthDisable': ['server/test/authMatrix.test.ts every RPC has a row'],
  'etcdserverpb.Auth/AuthStatus': ['server/test/auth.test.ts CVE-2021-28235: no password'],
  'etcdserverpb.Auth/Authenticate': ['server/test/authMatrix.test.ts every RPC has a row'],
  'etcdserverpb.Auth/UserAdd': ['server/test/authMatrix.test.ts every RPC has a row'],
  'etcdserverpb.Auth/UserGet': ['server/test/authMatrix.test.ts every RPC has a row'],
  'etcdserverpb.Auth/UserList': ['server/test/authMatrix.test.ts every RPC has a row'],
  'etcdserverpb.Auth/UserDelete': ['server/test/authMatrix.test.ts every RPC has a row'],
  'etcdserverpb.Auth/UserChangePassword': ['server/test/authMatrix.test.ts every RPC has a row'],
  'etcdserverpb.Auth/UserGrantRole': ['server/test/authMatrix.test.ts every RPC has a row'],
  'etcdserverpb.Auth/UserRevokeRole': ['server/test/authMatrix.test.ts every RPC has a row'],
  'etcdserverpb.Auth/RoleAdd': ['server/test/authMatrix.test.ts every RPC has a row'],
  'etcdserverpb.Auth/RoleGet': ['server/test/authMatrix.test.ts every RPC has a row'],
  'etcdserverpb.Auth/RoleList': ['server/test/authMatrix.test.ts every RPC has a row'],
  'etcdserverpb.Auth/RoleDelete': ['server/test/authMatrix.test.ts every RPC has a row'],
  'etcdserverpb.Auth/RoleGrantPermission': ['server/test/authMatrix.test.ts every RPC has a row'],
  'etcdserverpb.Auth/RoleRevokePermission': ['server/test/authMatrix.test.ts every RPC has a row'],
  'v3lockpb.Lock/Lock': ['server/test/recipes.test.ts lock: one after the other, by key'],
  'v3lockpb.Lock/Unlock': ['server/test/recipes.test.ts lock: one after the other, by key'],
  'v3electionpb.Election/Campaign': [
    'server/test/recipes.test.ts election: campaign, proclaim, leader, resign',
  ],
  'v3electionpb.Election/Proclaim': [
    'server/test/recipes.test.ts election: campaign, proclaim, leader, resign',
  ],
  'v3electionpb.Election/Leader': [
    'server/test/recipes.test.ts election: campaign, proclaim, leader, resign',
  ],
  'v3electionpb.Election/Observe': ['server/test/recipes.test.ts election: observe tells every leader'],
  'v3electionpb.Election/Resign': [
    'server/test/recipes.test.ts election: campaign, proclaim, leader, resign',
  ],
  'grpc.health.v1.Health/Check': ['server/test/grpc.test.ts cluster, status, health, groups'],
  'grpc.health.v1.Health/Watch': ['server/test/grpc.test.ts cluster, status, health, groups'],
  'grpc.reflection.v1.ServerReflection/ServerReflectionInfo': [
    'server/test/reflection.test.ts services, and the files of all of them',
  ],
  'grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo': [
    'server/test/reflection.test.ts services, and the files of all of them',
  ],
}

/** Of what the HTTP port answers besides calls. */
export const HTTP: Evidence = {
  'POST /v3/...': [
    'cli/test/process/differential.test.ts the same operations have the same answers from etcd',
  ],
  'POST /v3beta/...': ['server/test/gateway.test.ts methods, paths, CORS'],
  '/v3alpha/...': ['server/test/gateway.test.ts methods, paths, CORS'],
  'WebSocket on /v3/...': ['server/test/websocket.test.ts watch: one message per frame'],
  'GET /version': ['server/test/gateway.test.ts version and health'],
  'GET /health': ['server/test/gateway.test.ts version and health'],
  'GET /livez, GET /readyz': ['server/test/gateway.test.ts version and health'],
  'GET /readyz/leader': ['server/test/gateway.test.ts one path tells balancers who leads'],
  'GET /metrics': ['server/test/gateway.test.ts metrics', 'cli/test/process/monitoring.test.ts'],
  '/v2/...': ['server/test/gateway.test.ts methods, paths, CORS'],
  '/debug/...': ['server/test/gateway.test.ts methods, paths, CORS'],
  'HTTP/2': ['server/test/http2.test.ts every route answers HTTP/2 as it does HTTP/1.1'],
  'Grpc-Metadata-...': ['server/test/auth.test.ts tokens through the gateway'],
  'Grpc-Timeout': ['server/test/gateway.test.ts Grpc-Timeout: how long the client waits'],
  'OPTIONS, CORS': ['server/test/gateway.test.ts methods, paths, CORS'],
}

/** Mistakes that others have made. */
export const PAST_MISTAKES: Evidence = {
  'CVE-2026-33343 nested transactions': ['placement/test/auth.test.ts CVE-2026-33343'],
  'CVE-2026-44283 previous values and leases in transactions': ['placement/test/auth.test.ts CVE-2026-44283'],
  'CVE-2026-33413 calls without authentication': ['server/test/authMatrix.test.ts CVE-2026-33413'],
  'GHSA-xg4h-6gfc-h4m8 ranges without an end; Consul CVE-2019-12291': [
    'server/test/pastCves.test.ts',
    'server/test/auth.test.ts watches: decided when made',
  ],
  'GHSA-3wh4-j44w-pg92 revoked certificates': [
    'server/test/tls.test.ts client certificates',
    'server/test/peerTls.test.ts',
  ],
  'GHSA-6vch-q96h-7gc3 stalled handshakes, slow headers and bodies': [
    'server/test/tls.test.ts thousands of stalled handshakes',
    'server/test/floods.test.ts',
  ],
  'etcd#22167 the cost of what is nested': ['machine/test/quota.test.ts'],
  'CVE-2026-33186 paths written otherwise': ['server/test/pastCves.test.ts'],
  'CVE-2021-28235 secrets in logs': ['server/test/auth.test.ts CVE-2021-28235'],
  'CVE-2018-16886 names of certificates': [
    'server/test/auth.test.ts CVE-2018-16886',
    'server/test/tls.test.ts calls carry the common name',
  ],
  'CVE-2018-1098, -1099 origins and hosts': [
    'server/test/port.test.ts hosts that are not on the list',
    'server/test/websocket.test.ts',
  ],
  'CVE-2020-15106, -15112 damaged logs; -15113 modes of directories': [
    'storage/test/recovery.test.ts',
    'server/test/config.test.ts data directory',
  ],
  'etcd#21518 messages of peers; Consul CVE-2021-37219': [
    'peer/test/codec.test.ts hostile bytes',
    'server/test/peerTls.test.ts',
  ],
  'etcd#15676 tokens that lack claims': ['server/test/auth.test.ts etcd#15676'],
  'Consul CVE-2019-9764 server names; CVE-2018-19653 half a set of flags': [
    'server/test/peerTls.test.ts',
    'server/test/config.test.ts TLS: half a set',
  ],
  'Consul CVE-2020-7219 connections; CVE-2025-11374, -11375 lengths': [
    'server/test/port.test.ts',
    'server/test/floods.test.ts',
  ],
  'CVE-2023-44487 rapid reset; CONTINUATION floods': [
    'server/test/floods.test.ts',
    'grpc/test/abuse.test.ts rapid reset',
    'grpc/test/abuse.test.ts a head that never ends',
  ],
  'CVE-2024-37168 compressed messages': [
    'server/test/pastCves.test.ts',
    'grpc/test/calls.test.ts compressed messages',
  ],
  'CVE-2025-11392 keys that look like paths': ['server/test/pastCves.test.ts CVE-2025-11392'],
  'CVE-2020-15115 short passwords: taken, as in etcd; guesses have to wait': [
    'server/test/auth.test.ts wrong passwords at the server',
  ],
  'Frames that break the rules: HEADERS, WINDOW_UPDATE and others': [
    'server/test/floods.test.ts frames that break the rules of HTTP/2',
    'grpc/test/rules.test.ts',
  ],
  'etcd#14571 rights are those of a snapshot that was sent': ['node/test/authSnapshot.test.ts'],
  'etcd#11652, #14649 users, refusals and crashes leave replicas alike': [
    'sim/test/access.test.ts runs with both: rights are used and denied',
  ],
  'Consul#23797 each operation of a transaction, when it comes and when it is carried out': [
    'placement/test/auth.test.ts CVE-2026-33343',
    'node/test/authFence.test.ts a change that races writes and reads',
  ],
}
