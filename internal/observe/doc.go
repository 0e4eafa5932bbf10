// Package observe is the model of a running broker. Its readers turn a broker's responses, the listing of a process and the kernel's
// counts into one [Broker], which commands, pages and reports only present. It also decides which limit applies to a listener.
//
// Below it, target finds brokers, kafkalist reads a process, kafkalimits reads limits from configs, history groups connections, view
// declares the columns of tables, and conntimeline keeps samples over time. None of them knows flags.
package observe
