package serverconfig

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/kubefile"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig/container"
)

// CountBrokers returns the number of brokers in the file's cluster and the place that shows it, or 0 if it is not known.
func (f *File) CountBrokers() (count int, place string) {
	const votersKey = "controller.quorum.voters"
	if count, err := strconv.Atoi(f.brokers.Value); err == nil {
		return count, f.brokers.Where
	}
	id, address, _ := strings.Cut(f.value(votersKey), "@")
	isLoneVoter := id != "" && id == cmp.Or(f.value("node.id"), f.value("broker.id")) && !strings.Contains(address, "@")
	if isLoneVoter && strings.Contains(f.value(keyRoles), "controller") && len(f.Services) <= 1 {
		return 1, f.Settings[votersKey].Where
	}
	return 0, ""
}

// countServices returns the number of brokers in the cluster of a Compose service, or no value if that is not known.
func countServices(own *container.Service, services []container.Service) Setting {
	mayHaveOtherHosts := HasPlaceholder(quorumList(own)) || len(quorumOf(own)) > countQuorumServices(services)
	if mayHaveOtherHosts {
		return Setting{}
	}
	count := Setting{Where: place(own.Image)}
	total := 0
	for i := range services {
		s := &services[i]
		isPeer := isBroker(s) && mayShareCluster(own, s)
		if s != own && !isPeer {
			continue
		}
		replicas, err := strconv.Atoi(s.Replicas.Value)
		mayNotStart := s.Optional && !own.Optional && replicas > 0 // it has a profile
		if err != nil || mayNotStart {
			return Setting{}
		}
		total += replicas
		count.FromDotEnv = count.FromDotEnv || s.Replicas.FromDotEnv
		count.Template = cmp.Or(count.Template, s.Replicas.Template)
	}
	count.Value = strconv.Itoa(total)
	return count
}

var zooKeeperName = regexp.MustCompile(`(?i)zoo|zk`)

// countQuorumServices returns the number of controllers and ZooKeeper nodes.
func countQuorumServices(services []container.Service) (count int) {
	for i := range services {
		if s := &services[i]; isController(s) || zooKeeperName.MatchString(s.Name+" "+s.Image.Value) {
			count++
		}
	}
	return count
}

func isController(s *container.Service) bool {
	return strings.Contains(variableFor(s, keyRoles), "controller")
}

// variableFor returns the value that a service's variables give a broker config, in Bitnami's or in Apache's image.
func variableFor(s *container.Service, key string) string {
	name := strings.ToUpper(strings.ReplaceAll(key, ".", "_"))
	if v, isSet := s.Variables["KAFKA_"+name]; isSet {
		return v.Value
	}
	return s.Variables["KAFKA_CFG_"+name].Value
}

// quorumList returns a service's list of controllers or ZooKeeper nodes, or "".
func quorumList(s *container.Service) string {
	return cmp.Or(variableFor(s, "controller.quorum.voters"), variableFor(s, "controller.quorum.bootstrap.servers"),
		variableFor(s, "zookeeper.connect"))
}

// quorumOf returns the hosts of [quorumList], those of ZooKeeper with their chroot. It returns nil if they are not known.
func quorumOf(s *container.Service) []string {
	list, chroot, _ := strings.Cut(quorumList(s), "/")
	if list == "" || HasPlaceholder(list) {
		return nil
	}
	var hosts []string
	for _, entry := range kafkaconfig.SplitList(list) {
		address := entry[strings.Index(entry, "@")+1:]
		host, _, _ := strings.Cut(address, ":")
		hosts = append(hosts, host+"/"+chroot)
	}
	return hosts
}

// isLoopbackVoter reports whether a service is the only controller of its cluster, at an address that any other has too.
func isLoopbackVoter(s *container.Service) bool {
	quorum := strings.Join(quorumOf(s), ",")
	return isController(s) && (quorum == "localhost/" || quorum == "127.0.0.1/")
}

// membersOf returns the other brokers and the controllers of a service's cluster.
func membersOf(own *container.Service, services []container.Service) (members []*container.Service) {
	for i := range services {
		s := &services[i]
		isNode := isBroker(s) || isController(s)
		if s != own && isNode && mayShareCluster(own, s) {
			members = append(members, s)
		}
	}
	return members
}

func mayShareCluster(a, b *container.Service) bool {
	if isLoopbackVoter(a) && isLoopbackVoter(b) {
		return false
	}
	quorum, other := quorumOf(a), quorumOf(b)
	isShared := func(host string) bool { return slices.Contains(other, host) }
	return len(quorum) == 0 || len(other) == 0 || slices.ContainsFunc(quorum, isShared)
}

// countReplicas returns the number of brokers of a Kafka resource, or no value if that is not known.
func countReplicas(resource kubefile.Node, all nodePools) Setting {
	var unreadable error
	resource = resource.Checked(&unreadable)
	pools := all.brokerSpecs(&unreadable)
	usesPools := resource.Get("metadata", "annotations", "strimzi.io/node-pools").Text() == "enabled"
	if len(pools) == 0 && !usesPools {
		pools = []kubefile.Node{resource.Get("spec", "kafka")}
	}
	if len(pools) == 0 || unreadable != nil {
		return Setting{}
	}
	total := 0
	for i := range pools {
		replicas, err := strconv.Atoi(pools[i].Get("replicas").Text())
		if err != nil {
			return Setting{}
		}
		total += replicas
	}
	return Setting{Value: strconv.Itoa(total), Where: pools[0].Get("replicas").Place()}
}
