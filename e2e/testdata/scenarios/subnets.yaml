name: subnets
nodes: {broker1: {kind: broker}}
subnets:
  dc: {cidr: [10.1.0.0/24, "fd00:1::/64"]}
  shop: {count: 2, from: 10.2.0.0/16}
clients:
  v4: {count: 3, from: 10.1.0.0/24}
  v6: {count: 2, from: "fd00:1::/64"}
  tills: {count: 4, from: shop}
steps:
  - connect: [v6, tills]
    until: {connected: 6}
    assert: {dc.kernel.attempts: 2, shop.kernel.attempts: 4}
  - connect: v4
    until: {dc.kernel.attempts: ">= 2"}
  - until: {connected: 9}
    assert:
      dc.kernel.established: 5
      shop.kernel.established: 4
      shop-2.kernel.established: 2
  - name: refused attempts of a program count, and those of the step before do not
    exec: {in: shop-1, cmd: [bash, -c, "for i in 1 2 3; do (: </dev/tcp/broker1/1); done; true"]}
    assert: {shop.kernel.attempts: 3, shop-2.kernel.attempts: 0, dc.kernel.attempts: 0, shop.kernel.established: 4}
  - disconnect: v6
    until: {dc.kernel.established: 3}
  - kill: broker1
    until: {dc.kernel.established: 0, shop.kernel.established: 0, connected: 0}
