# The recordings beside this file: a client that stays, and 20 short connections that no poll identifies.
# The brokerlab in $PATH records them to $RECORDING, with the flags in $ATTACH.
name: recording
brokers: 1
subnets: {dc: {cidr: 10.1.0.0/24}, job: {cidr: 10.2.0.5/32}}
clients:
  nat: {count: 3, from: 10.1.0.7, listener: SASL_SSL, user: bob, software: apache-kafka-java/3.9.1}
steps:
  - {connect: nat, until: {connected: 3}, timeout: 2m}
  - exec:
      in: job
      cmd: >-
        (sleep 15; bash -c 'for i in $(seq 20); do exec 3<>/dev/tcp/broker1/9092; exec 3>&-; done') &
        brokerlab connections record --lab $BROKERLAB_LAB $ATTACH --for 20s --output $RECORDING
    timeout: 2m
