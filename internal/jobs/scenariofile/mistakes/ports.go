package mistakes

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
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

// checkPorts finds a listener that contradicts the ports which its Compose service publishes.
func (c *checker) checkPorts() {
	fields := c.file.Fields()
	ports, mode := fields["service.ports"], fields["service.network_mode"]
	hasKnownPorts := ports != nil && !serverconfig.HasPlaceholder(c.file.AllPorts)
	hasOwnNetwork := mode == nil || mode.Value == "bridge"
	if !hasKnownPorts || !hasOwnNetwork {
		return
	}
	forClients := slices.DeleteFunc(c.list(listenersKey), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "://")
		return slices.Contains(c.list(controllersKey), name) || !endpoint.MatchString(entry)
	})
	interBroker := cmp.Or(c.values["inter.broker.listener.name"], c.values["security.inter.broker.protocol"], "PLAINTEXT")
	for _, entry := range forClients {
		bound := endpoint.FindStringSubmatch(entry)
		name, mapping := bound[1], findMapping(ports.Value, `\d+`, bound[3])
		isOnlyForBrokers := len(forClients) > 1 && strings.EqualFold(name, interBroker)
		if mapping == "" || isOnlyForBrokers {
			continue
		}
		if bound[2] != "" {
			text := fmt.Sprintf("the published port %s would reach nothing: %s binds the container's loopback address", mapping, name)
			c.add(Mistake{Key: listenersKey, Text: text, Override: map[string]string{listenersKey: anyHost.ReplaceAllString(c.values[listenersKey], "://:$1")}})
		}
		for _, advertised := range c.list(advertisedKey) {
			a := endpoint.FindStringSubmatch(advertised)
			isOwnLoopback := len(a) > 0 && a[1] == name && a[2] != ""
			if isOwnLoopback && findMapping(c.file.AllPorts, a[3], `\d+`) == "" { // another service may be a proxy
				text := fmt.Sprintf("clients would dial a closed port: %s advertises port %s, but is published as %s", name, a[3], mapping)
				c.add(Mistake{Key: advertisedKey, Text: text, Override: emptied(advertisedKey)})
			}
		}
	}
}
