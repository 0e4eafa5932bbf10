// Package realapp runs the applications of a client group with the real library: Kafka's Java client in App.java, or librdkafka in
// app.py. A group has one process for each subnet that it comes from, and one thread for each application.
//
// [Check] tries the library and the properties before a lab exists. [Launch] starts the processes in the lab, and they then wait.
// [Group.Start] starts the applications. The programs only report events; package health derives the metrics from them. Source
// addresses, attempts and open connections are the kernel's, through bpf/source.
//
// A program reads lines of URL-encoded words, and exits at the end of its input. Subscribers first close their consumers:
//
//	set KEY VALUE                                  a client config, for the applications that start later
//	prepare ROLE TOPIC PARTITIONS EVERY SIZE       check the configs; ROLE is producer, consumer or subscriber
//	start APP INDEX PHASE SERVERS                  start a thread; its first produce or commit is due PHASE after its client exists
//	joined APP                                     the thread is in its cgroup, and may create its client
//
// It writes events as lines of tab-separated words after an @. Other lines are its log. Times are nanoseconds of CLOCK_MONOTONIC.
//
//	ready LIBRARY, rejected ERROR, unknown KEY KEYS   the result of prepare
//	thread APP ID                                     the thread waits for joined
//	up APP DUE                                        it has a client, and its first record or commit is due then
//	sent APP BEGAN PARTITION                          it gives the library a record
//	produced APP BEGAN PARTITION 1|0                  that record has been acknowledged, or has failed
//	committed APP BEGAN 1|0                           a commit has succeeded or failed
//	fetched APP BEGAN PARTITIONS                      a fetch has succeeded for these partitions
//	failed APP BEGAN PARTITIONS|*                     or has failed with an error that the library does not retry
//	position APP OFFSET PARTITION                     it has read a partition up to this offset, and fetches from there
//	end APP OFFSET PARTITION                          a response has given this as the end of what it can read
//	leader APP NODE PARTITIONS                        the library sends these partitions' requests to a broker
//	coordinator APP NODE                              and its commits
//	assigned APP NOW PARTITIONS                       a subscriber has received an assignment, which adds these
//	revoked APP NOW PARTITIONS                        it has given them up, or has lost them
//	heartbeat APP BEGAN 1|0|rebalancing               the result of its heartbeat
//	ended APP BEGAN OUTCOME ERROR                     an operation to count: ok, error, denied, login or gave-up
//	records APP BEGAN COUNT                           records to count
package realapp
