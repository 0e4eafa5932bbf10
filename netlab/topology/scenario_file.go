package topology

// FileClients is a group of clients in a scenario.
type FileClients struct {
	// The number of clients. Each has one connection, unless the group has the key app.
	Count int `json:"count" jsonschema:"minimum=1,maximum=1000000"`
	// Each client is an application with the connections, routing and backoff of this library. It replaces behaviour and reconnect.
	App string `json:"app,omitempty" jsonschema:"enum=java-producer,enum=java-consumer,enum=librdkafka-producer,enum=librdkafka-consumer"`
	// true: run the library of app itself, instead of a model of it. Default: false.
	Real Text `json:"real,omitempty"`
	// The release of Apache Kafka whose client a real Java application uses, such as 3.9 or 3.9.1. Default: 4.4.0.
	Version string `json:"version,omitempty" jsonschema:"oneof_type=string;number"`
	// The group.id of a consumer application. Default: the name of this client group.
	Group string `json:"group,omitempty"`
	// Client configs of an application, by the library's names. A model takes only those that it implements.
	Properties map[string]Text `json:"properties,omitempty"`
	// A subnet, or a CIDR range or address inside one. The clients are spread over its addresses.
	// The name of subnets with a count spreads them over all of those, in both families. Default: the lab's only subnet.
	From string `json:"from,omitempty"`
	// Instead of from: the clients' addresses, used in turn. ADDRESS*N is an address N times. All are in one subnet and of one family.
	Addresses Strings `json:"addresses,omitempty"`
	// The node or nodes to connect to: brokers, or an exec node such as a load balancer. Default: the brokers, evenly.
	To Strings `json:"to,omitempty"`
	// The name of the broker's listener. Default: the first one.
	Listener string `json:"listener,omitempty"`
	// The port to connect to at an exec node. Default: the listener's port, or the node's only port.
	Port Port `json:"port,omitempty"`
	// The user to authenticate as: by password on SASL listeners, by certificate on SSL listeners. Default: anonymous.
	User string `json:"user,omitempty"`
	// The SASL password to send. Default: the user's.
	Password string `json:"password,omitempty"`
	// First connection attempts per second, such as 200. Default: all at once.
	Rate Text `json:"rate,omitempty"`
	// The most clients that are in their first connection attempt at one time. The others start as these finish. Default: no limit.
	Parallel int `json:"parallel,omitempty" jsonschema:"minimum=1,maximum=1000000"`
	// What a client does with its connection. Default: idle.
	Behaviour string `json:"behaviour,omitempty" jsonschema:"enum=idle,enum=metadata,enum=produce,enum=consume,enum=silent,enum=half-hello,enum=half-sasl"`
	// The time between two requests of a metadata, produce or consume client. Default: 1s.
	Every Text `json:"every,omitempty"`
	// The topic of a metadata, produce or consume client. It must be one of the key topics.
	Topic string `json:"topic,omitempty"`
	// The size of each produced record's value, such as 512 or 4KiB. Default: 100.
	RecordSize Text `json:"record-size,omitempty"`
	// The client.id. Default: the group's name.
	ClientID string `json:"client-id,omitempty"`
	// The software that clients report, as NAME/VERSION. Default: brokerlab-fleet/1.0.
	Software string `json:"software,omitempty"`
	// Configs that each client pushes after it has authenticated (KIP-1324). {i} in a value is the client's number.
	Push map[string]Text `json:"push,omitempty"`
	// How a client reconnects: never, java, librdkafka, franz-go, or a mapping with backoff, max and jitter. Default: never.
	Reconnect FileReconnect `json:"reconnect,omitzero"`
	// How long one connection attempt may take, TLS and SASL included. Default: that of the reconnect preset, or 30s.
	SetupTimeout Text `json:"setup-timeout,omitempty"`
	// How long a client waits for a response before it closes its connection. Default: that of the reconnect preset, or 30s.
	RequestTimeout Text `json:"request-timeout,omitempty"`
}

// FileReconnect is the name of a preset, or a backoff of one's own.
type FileReconnect struct {
	// Preset is set where the file has a name instead of a mapping.
	Preset string `json:"-"`
	// The wait before the first retry, such as 100ms. It doubles after each failed attempt.
	Backoff Text `json:"backoff"`
	// The longest wait. Default: backoff.
	Max Text `json:"max,omitempty"`
	// The most by which a wait varies up or down, such as 20%. Default: 0%.
	Jitter Text `json:"jitter,omitempty"`
}

// FileStep is one step of a scenario: at most one action, then a wait, then assertions.
type FileStep struct {
	// The name in the output and in reports. Default: the action.
	Name string `json:"name,omitempty"`
	// Action: start these client groups.
	Connect Strings `json:"connect,omitempty"`
	// Action: end these client groups.
	Disconnect Strings `json:"disconnect,omitempty"`
	// How disconnect closes connections. vanish sends no packet. Default: fin.
	How string `json:"how,omitempty" jsonschema:"enum=fin,enum=rst,enum=vanish"`
	// Action: stop these nodes gracefully. Or send SIGTERM to these named programs, wait for them, and check status and output.
	Stop Strings `json:"stop,omitempty"`
	// Action: wait until these named programs have ended, and check status and output.
	Await Strings `json:"await,omitempty"`
	// Action: start these nodes, and wait until they listen.
	Start Strings `json:"start,omitempty"`
	// Action: end these nodes with SIGKILL.
	Kill Strings `json:"kill,omitempty"`
	// Action: stop and start these nodes, one after another.
	Restart Strings `json:"restart,omitempty"`
	// Action: drop all packets between two nodes or subnets.
	Cut Strings `json:"cut,omitempty"`
	// Action: undo a cut.
	Heal Strings `json:"heal,omitempty"`
	// Action: change the links of subnets. Settings that are not given stay.
	Link map[string]FileLink `json:"link,omitempty"`
	// Action: alter dynamic broker configs, by node. An empty value deletes the dynamic config.
	Config map[string]map[string]Text `json:"config,omitempty"`
	// Action: create and delete ACLs.
	ACLs FileACLChange `json:"acls,omitzero"`
	// Action: set or remove a client quota.
	Quota FileQuota `json:"quota,omitzero"`
	// Action: run a program.
	Exec FileExec `json:"exec,omitzero"`
	// The exit status that stop, await or a foreground exec expects, from 0 to 255. Default: 0.
	// That of an exec node is checked only if the step has status or output.
	Status Text `json:"status,omitempty"`
	// A regular expression that a line of the program's standard output or standard error must match.
	Output string `json:"output,omitempty"`
	// Wait until all of these conditions hold: METRIC: VALUE, METRIC: "OP VALUE", or a list such as METRIC: [">= 3", "<= 6"].
	Until map[string]Text `json:"until,omitempty"`
	// How long until may wait, and how long exec, stop and await wait for a program to end. Default: 30s.
	Timeout Text `json:"timeout,omitempty"`
	// Wait for this long, such as 10s.
	For Text `json:"for,omitempty"`
	// Conditions that must hold after the wait, written like those of until.
	Assert map[string]Text `json:"assert,omitempty"`
}

// FileACLChange is the ACLs that a step creates and deletes.
type FileACLChange struct {
	// ACLs to create. They are created before any is deleted.
	Add []FileACL `json:"add,omitempty"`
	// ACLs to delete. Each must exist.
	Remove []FileACL `json:"remove,omitempty"`
}

// FileQuota is a client quota. The name <default> is the default entity, and the value none removes a quota.
type FileQuota struct {
	// The user's principal name, without User:.
	User string `json:"user,omitempty"`
	// The client.id.
	ClientID string `json:"client-id,omitempty"`
	// The client's address, for connection_creation_rate.
	IP string `json:"ip,omitempty"`
	// Bytes per second, on each broker.
	ProducerByteRate Text `json:"producer_byte_rate,omitempty"`
	// Bytes per second, on each broker.
	ConsumerByteRate Text `json:"consumer_byte_rate,omitempty"`
	// The percentage of one thread's time. Only Apache Kafka enforces it.
	RequestPercentage Text `json:"request_percentage,omitempty"`
	// Partitions created or deleted per second. Only Apache Kafka enforces it.
	ControllerMutationRate Text `json:"controller_mutation_rate,omitempty"`
	// Connections per second from the ip.
	ConnectionCreationRate Text `json:"connection_creation_rate,omitempty"`
}

// FileExec is a program that a step runs, in the directory of the scenario file.
type FileExec struct {
	// The name by which stop and await refer to the program. It may not be a node's.
	Name string `json:"name,omitempty"`
	// The subnet or node to run it in.
	In string `json:"in"`
	// The program and its arguments. A single string is run by sh -c.
	Cmd Strings `json:"cmd"`
	// Additional environment variables.
	Env map[string]Text `json:"env,omitempty"`
	// true: continue while the program runs; it is stopped at the end of the scenario. Default: false, the step waits for its end.
	Background Text `json:"background,omitempty"`
}
