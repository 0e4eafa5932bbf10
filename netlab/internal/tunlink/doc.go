// Package tunlink emulates a network path between two TUN devices: delay, jitter, loss and an idle timeout. It needs
// neither netem nor any other queueing discipline, which some kernels lack.
//
// [Open] creates a [Device] in the calling thread's network namespace. [Start] joins two of them. Each direction has a
// goroutine that reads packets into a bounded queue and one that writes them to the other device when they are due.
// Packets never overtake each other. The devices disappear when the [Link] is closed or the process ends.
package tunlink
