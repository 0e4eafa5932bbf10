// Package rootless gives a command the privileges to build temporary labs, if its user is not root or lacks them.
//
// [Run] starts the program again in new user, mount and PID namespaces. There, [Init] is process 1: it mounts /proc and a private
// /run, starts the command, and relays signals to it. It exits with the command or with the caller of Run. The kernel then kills all
// other processes of the namespace and drops its mounts, so no cgroup and no clean-up are needed.
//
// The command keeps its user ID, the host's files and the host's network. Its capabilities apply only to namespaces that it creates,
// so it cannot load eBPF programs.
package rootless
