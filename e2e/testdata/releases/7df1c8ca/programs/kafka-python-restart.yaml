# yaml-language-server: $schema=../../docs/lab.schema.json
# Your own kafka-python application, tested across a broker restart.
#
# It needs kafka-python in root's python3, or in the Python that BROKERLAB_PYTHON names.
#
#   sudo brokerlab run examples/programs/kafka-python-restart.yaml
name: kafka-python-restart

nodes:
  broker1: {kind: broker}

subnets:
  dc: {cidr: 10.1.0.0/24}

topics:
  orders: {}

steps:
  - exec: {name: app, in: dc, background: true, cmd: 'exec "${BROKERLAB_PYTHON:-python3}" -u ./kafka_python_producer.py broker1:9092 orders'}
    until: {app.prints: '^sent '}

  - restart: broker1
    assert: {app.never-prints: '^lost '}

  - name: it sends again # in a step of its own, so that no line from before the restart counts
    until: {app.prints: '^sent '}
    assert: {app.never-prints: '^lost '}

  - stop: app
    output: '^0 records were lost$'
