# yaml-language-server: $schema=../../docs/lab.schema.json
# Your own franz-go application, tested across a broker restart.
#
# A lab has no network, so build the program first, in this file's directory:
#
#   go mod init example && go get github.com/twmb/franz-go/pkg/kgo && go build ./franz_go_producer.go
#   sudo brokerlab run examples/programs/franz-go-restart.yaml
name: franz-go-restart

nodes:
  broker1: {kind: broker}

subnets:
  dc: {cidr: 10.1.0.0/24}

topics:
  orders: {}

steps:
  - exec: {name: app, in: dc, background: true, cmd: [./franz_go_producer, "broker1:9092", orders]}
    until: {app.prints: '^sent '}

  - restart: broker1
    assert: {app.never-prints: '^lost '}

  - name: it sends again # in a step of its own, so that no line from before the restart counts
    until: {app.prints: '^sent '}
    assert: {app.never-prints: '^lost '}

  - stop: app
    output: '^0 records were lost$'
