# Each ACL names a principal and the addresses of one group, so it admits only a group that has both.
name: real-acls
nodes: {broker1: {kind: broker, config: {authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer}}}
subnets: {dc: {cidr: [10.1.0.0/24, "fd00:1::/64"]}}
topics: {t: {partitions: 2}}
users: {alice: {password: 'a "b" \c+%é'}, bob: {}}
clients:
  jp: {count: 2, app: java-producer, real: true, topic: t, from: "fd00:1::7", listener: SASL_SSL, user: alice}
  jc: {count: 2, app: java-consumer, real: true, topic: t, group: g, addresses: [10.1.0.8], listener: SSL, user: bob}
  rp: {count: 2, app: librdkafka-producer, real: true, topic: t, from: 10.1.0.9, listener: SASL_PLAINTEXT, user: alice}
  rc: {count: 2, app: librdkafka-consumer, real: true, topic: t, group: g, from: "fd00:1::10", listener: SSL, user: bob}
steps:
  - name: without ACLs all are denied
    connect: [jp, jc, rp, rc]
    until: {jp.denied: ">= 2", jc.denied: ">= 2", rp.denied: ">= 2", rc.denied: ">= 2", working: 0}
    timeout: 2m
    assert: {records: 0}
  - name: consumers also need READ on the group
    acls:
      add:
        - {principal: "User:alice", host: "fd00:1:0:0:0:0:0:7", operation: WRITE, resource: "Topic:t"}
        - {principal: "User:bob", host: 10.1.0.8, operation: READ, resource: "Topic:t"}
        - {principal: "User:alice", host: 10.1.0.9, operation: WRITE, resource: "Topic:t"}
        - {principal: "User:bob", host: "fd00:1:0:0:0:0:0:10", operation: READ, resource: "Topic:t"}
    until: {jp.working: 2, rp.working: 2, jc.denied: ">= 2", jc.working: 0, rc.working: 0}
    timeout: 2m
  - acls: {add: [{principal: "User:bob", operation: READ, resource: "Group:g"}]}
    until: {working: 8, jc.records: "> 0", rc.records: "> 0"}
    timeout: 2m
  - disconnect: [jp, rp]
  - name: a commit without new records shows that READ on the group is gone
    acls: {remove: [{principal: "User:bob", operation: READ, resource: "Group:g"}]}
    until: {working: 0, jc.denied: ">= 2", rc.denied: ">= 2"}
    timeout: 2m
  - acls: {add: [{principal: "User:bob", operation: READ, resource: "Group:g"}]}
    until: {working: 4}
    timeout: 2m
  - disconnect: [jc, rc]
  - {connect: [jp, jc, rp, rc], until: {working: 8}, timeout: 2m}
