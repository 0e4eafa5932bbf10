// Package observe models a running broker. Its readers combine a broker's responses, the listing of a process and the
// kernel's counts into one [Broker], which commands, pages and reports then display. It also decides which limit
// applies to a listener.
//
// Among its subpackages, target finds brokers, kafkalist reads a process, kafkalimits reads limits from configs,
// history groups connections, view declares table columns, and conntimeline keeps samples over time. None of them
// parses flags.
package observe
