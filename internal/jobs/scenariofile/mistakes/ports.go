package mistakes

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig/container"
)

var (
	// endpoint matches an entry of a list of listeners, in upper case. The second group is set for a loopback host.
	endpoint = regexp.MustCompile(`\A(.+)://(?:(LOCALHOST|127(?:\.\d+){3}|\[::1\])|.*):(\d+)\z`)
	anyHost  = regexp.MustCompile(`://[^,]*:(\d+)`)
)

// findMapping returns a fixed mapping among the ports of Compose services, or "". The ports are patterns.
func findMapping(ports, hostPort, ownPort string) string {
	return strings.Trim(regexp.MustCompile(`[,:]`+hostPort+`:`+ownPort+`(/tcp)?[ ,]`).FindString(","+ports+","), " ,:")
}

func portsOf(s *container.Service) string { return s.Network["ports"].Value }

// hasOwnNetwork reports whether a service has a loopback address that it shares with no other.
func hasOwnNetwork(s *container.Service) bool {
	mode := s.Network["network_mode"].Value
	return mode == "" || mode == "bridge"
}

// clientListeners returns the entries of listeners that match [endpoint], without those of controllers.
func (c *checker) clientListeners() []string {
	return slices.DeleteFunc(c.list(listenersKey), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "://")
		return slices.Contains(c.list(controllersKey), name) || !endpoint.MatchString(entry)
	})
}

// advertisedLoopbackPort returns the port that a listener advertises with a loopback host, or "".
func (c *checker) advertisedLoopbackPort(listener string) string {
	for _, entry := range c.list(advertisedKey) {
		if m := endpoint.FindStringSubmatch(entry); len(m) > 0 && m[1] == listener && m[2] != "" {
			return m[3]
		}
	}
	return ""
}

// checkPorts finds a listener that contradicts the ports which its Compose service publishes.
func (c *checker) checkPorts() {
	var ports []string
	for i := range c.file.Project {
		ports = append(ports, portsOf(&c.file.Project[i]))
	}
	allPorts := strings.Join(ports, ",")
	if serverconfig.HasPlaceholder(allPorts) || !hasOwnNetwork(c.file.Container) {
		return
	}
	forClients := c.clientListeners()
	interBroker := cmp.Or(c.values["inter.broker.listener.name"], c.values["security.inter.broker.protocol"], "PLAINTEXT")
	for _, entry := range forClients {
		bound := endpoint.FindStringSubmatch(entry)
		name, mapping := bound[1], findMapping(portsOf(c.file.Container), `\d+`, bound[3])
		isOnlyForBrokers := len(forClients) > 1 && strings.EqualFold(name, interBroker)
		if mapping == "" || isOnlyForBrokers {
			continue
		}
		if bound[2] != "" {
			text := fmt.Sprintf("the published port %s would reach nothing: %s binds the container's loopback address", mapping, name)
			c.add(Mistake{Key: listenersKey, Text: text, Override: map[string]string{listenersKey: anyHost.ReplaceAllString(c.values[listenersKey], "://:$1")}})
		}
		if port := c.advertisedLoopbackPort(name); port != "" && findMapping(allPorts, port, `\d+`) == "" { // another service may be a proxy
			text := fmt.Sprintf("clients would dial a closed port: %s advertises port %s, but is published as %s", name, port, mapping)
			c.add(Mistake{Key: advertisedKey, Text: text, Override: emptied(advertisedKey)})
		}
	}
}
