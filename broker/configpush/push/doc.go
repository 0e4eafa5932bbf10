// Package push sends the configuration of a franz-go client to a broker (KIP-1324).
//
// A [Hook] belongs to one [kgo.Client]. On the first ready connection, after SASL, it sends ApiVersions again, because
// kgo does not expose the first response. It then sends PushConfig if the broker lists it and is brokerlab's, or if
// Config.Key names the key. The client's first call, and other connections that become ready meanwhile, wait for these
// two round trips. The client never pushes again, not even after a failure. [Hook.Result] and Config.OnResult report
// the outcome and the time waited.
//
// # Failures
//
//   - With Config.Disable, nothing to push, or more than 10240 bytes of keys and values, no request is added. The last
//     case logs a warning.
//   - If the broker returns an error, the client logs a warning and keeps using the connection.
//   - After an invalid response, or none within Config.Timeout, the hook warns and closes the connection, and kgo opens
//     a new one.
//   - If a connection does not support deadlines, like an SSH tunnel from a kgo.Dialer, the hook sends nothing, warns
//     and closes it.
//
// A push can make one call fail. If the broker does not respond, and the SASL session expires before the timeout, kgo
// re-authenticates on the closed connection. It does not retry Ping, Broker.Request or any call with RequestRetries(0).
// Keep Config.Timeout well below connections.max.reauth.ms and token lifetimes.
//
// # Pushed configs
//
// Every client pushes the list "all". It adds "producer" if it has a producer option, a default topic or a
// transactional ID, "consumer" if it consumes, and "admin" if it is neither. Config.AllowedKeys
// (config.push.allowed.keys) replaces these lists.
//
// Possible secrets are never pushed, even if listed, and a warning names the key. This covers passwords, class names,
// bootstrap.servers, all sasl., ssl. and security. keys, and names or values that look like credentials. client.id,
// group.id and, if listed, transactional.id are pushed unchanged, even if they name a person or business.
//
//	NAME                                  TYPE    LIST     DEFAULT            KGO OPTION
//	client.id                             string  all      kgo                ClientID
//	client.rack                           string  all      -                  Rack
//	connections.max.idle.ms               long    all      30000              ConnIdleTimeout
//	metadata.max.age.ms                   long    all      300000             MetadataMaxAge
//	request.timeout.ms                    int     all      10000              RequestTimeoutOverhead
//	socket.connection.setup.timeout.ms    long    all      10000              DialTimeout
//	enable.metrics.push                   boolean all      true               DisableClientMetrics
//	acks                                  string  producer all                RequiredAcks
//	batch.size                            int     producer 1000012            ProducerBatchMaxBytes
//	buffer.memory                         long    producer -                  MaxBufferedBytes
//	compression.type                      string  producer snappy             ProducerBatchCompression
//	delivery.timeout.ms                   int     producer -                  RecordDeliveryTimeout
//	enable.idempotence                    boolean producer true               DisableIdempotentWrite
//	linger.ms                             long    producer 10                 ProducerLinger
//	max.in.flight.requests.per.connection int     producer 5                  MaxProduceRequestsInflightPerBroker, DisableIdempotentWrite
//	max.request.size                      int     producer 104857600          BrokerMaxWriteBytes
//	retries                               int     producer 2147483647         RecordRetries
//	transaction.timeout.ms                int     producer 40000              TransactionTimeout
//	allow.auto.create.topics              boolean consumer false              AllowAutoTopicCreation
//	auto.commit.interval.ms               int     consumer 5000               AutoCommitInterval
//	auto.offset.reset                     string  consumer -                  ConsumeResetOffset
//	check.crcs                            boolean consumer true               DisableFetchCRCValidation
//	enable.auto.commit                    boolean consumer true               DisableAutoCommit
//	fetch.max.bytes                       int     consumer 52428800           FetchMaxBytes
//	fetch.max.wait.ms                     int     consumer 5000               FetchMaxWait
//	fetch.min.bytes                       int     consumer 1                  FetchMinBytes
//	group.id                              string  consumer -                  ConsumerGroup, ShareGroup
//	group.instance.id                     string  consumer -                  InstanceID
//	group.protocol                        string  consumer classic            ServerSideBalancer
//	heartbeat.interval.ms                 int     consumer 3000               HeartbeatInterval
//	isolation.level                       string  consumer read_uncommitted   FetchIsolationLevel
//	max.partition.fetch.bytes             int     consumer 1048576            FetchMaxPartitionBytes
//	max.poll.interval.ms                  int     consumer 60000              RebalanceTimeout
//	session.timeout.ms                    int     consumer 45000              SessionTimeout
//	default.api.timeout.ms                int     admin    30000              RetryTimeout
//	retries                               int     admin    20                 RequestRetries
//	partition.assignment.strategy         list    -        cooperative-sticky Balancers
//	transactional.id                      string  -        -                  TransactionalID
//	enable.config.push                    boolean -        true               push.Config
//	config.push.allowed.keys              list    -        -                  push.Config
//
// The defaults are kgo's, and can differ from the Java client's. A "-" is null or has no Kafka equivalent, and is not
// pushed. kgo does not record which options were set, so an option that is set to its default is pushed as a default.
// Durations are rounded down to milliseconds, and an unlimited number is 2147483647. max.poll.interval.ms is the
// rebalance timeout: kgo does not check how often it is polled.
//
// The following configs are not pushed, because kgo has no option for them or one that takes a function:
// client.dns.lookup, metadata.recovery.strategy, the socket's buffer sizes, the reconnect and retry backoffs,
// max.block.ms, partitioner.*, exclude.internal.topics and max.poll.records.
package push
