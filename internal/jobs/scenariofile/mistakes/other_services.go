package mistakes

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig/container"
)

var (
	hostAndPort = regexp.MustCompile(`[\w.-]+:\d+`)
	// clientVariable matches the names under which programs usually get their bootstrap servers.
	clientVariable = regexp.MustCompile(`(?i)bootstrap|broker|kafka`)
	// probeVariable matches the names of addresses that are only tested for an open port.
	probeVariable = regexp.MustCompile(`(?i)wait|health`)
	// clientOption matches the usual options of a command for its bootstrap servers, with the value.
	clientOption = regexp.MustCompile(`(?i)(bootstrap[.-]servers?|broker-list|brokers|kafka\.server)[ =]+\S+`)
)

// checkOtherServices finds a Compose service that bootstraps from a listener which advertises loopback. That service
// then dials its own container.
func (c *checker) checkOtherServices() {
	if !hasOwnNetwork(c.file.Container) {
		return
	}
	for i := range c.file.Project {
		client := &c.file.Project[i]
		servers := c.bootstrapServers(client)
		mayUseOtherListener := slices.ContainsFunc(servers, func(s server) bool { return c.advertisedLoopbackPort(s.listener) == "" })
		if len(servers) == 0 || mayUseOtherListener || !hasOwnNetwork(client) {
			continue
		}
		first := servers[0]
		if isProxy := findMapping(portsOf(client), c.advertisedLoopbackPort(first.listener), `\d+`) != ""; !isProxy {
			text := fmt.Sprintf("service %s would dial its own container: it bootstraps from %s (%s), "+
				"and listener %s advertises loopback", client.Name, first.address, first.place, first.listener)
			c.add(Mistake{Key: advertisedKey, Text: text, Override: emptied(advertisedKey)})
		}
	}
}

// server is the address of a listener, with the "file:line" at which another service has it.
type server struct{ address, listener, place string }

// bootstrapServers returns the broker's addresses in the variables and the command of a service. It leaves out a host
// name that the service has itself.
func (c *checker) bootstrapServers(client *container.Service) []server {
	listeners := map[string]string{} // by address
	for _, entry := range c.clientListeners() {
		bound := endpoint.FindStringSubmatch(entry)
		for _, host := range c.file.Container.HostNames() {
			if !slices.Contains(client.HostNames(), host) {
				listeners[host+":"+bound[3]] = bound[1]
			}
		}
	}
	var servers []server
	add := func(text string, at container.Variable) {
		for _, address := range hostAndPort.FindAllString(text, -1) {
			if listener := listeners[address]; listener != "" {
				servers = append(servers, server{address: address, listener: listener, place: fmt.Sprintf("%s:%d", at.File, at.Line)})
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(client.Variables)) {
		if v := client.Variables[name]; clientVariable.MatchString(name) && !probeVariable.MatchString(name) {
			add(v.Value, v)
		}
	}
	for _, option := range clientOption.FindAllString(strings.Join(client.Args, " "), -1) {
		add(option, client.Written)
	}
	return servers
}
