package serverconfig

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig/container"
)

// Collector is the garbage collector of a JVM.
type Collector struct {
	Name   string `json:"name"`   // as in its option, such as G1 or Serial
	Source string `json:"source"` // "file:line", or why the JVM has it
}

// Option returns the JVM's option that selects the collector.
func (c Collector) Option() string { return "-XX:+Use" + c.Name + "GC" }

func (c Collector) String() string { return c.Name + " (" + c.Source + ")" }

// CollectorOf returns the name of the collector that an option of a JVM selects, or "".
func CollectorOf(option string) string {
	if match := collectorSwitch.FindStringSubmatch(option); len(match) > 0 && match[1] == "+" {
		return match[2]
	}
	return ""
}

const (
	g1 = "G1"
	// serverMemory is the least memory with which Java 17 to 25 choose G1. They also need two CPUs.
	serverMemory = 1792 << 20

	otherCollectors     = `Z|Shenandoah|Parallel|Serial|Epsilon|ConcMarkSweep`
	performanceVariable = "KAFKA_JVM_PERFORMANCE_OPTS"
	nameCollector       = "name the collector, as with -XX:+UseG1GC in " + performanceVariable +
		", or UseG1GC: true under Strimzi's jvmOptions.-XX"
)

var (
	collectorSwitch = regexp.MustCompile(`\A-XX:([+-])Use(` + g1 + "|" + otherCollectors + `)GC\z`)
	// choiceMention matches the options that change how Java chooses a collector.
	choiceMention = regexp.MustCompile(`\w+ActAsServerClassMachine|ActiveProcessorCount|-UseContainerSupport|AggressiveHeap`)
)

// collectorChoice holds what decides the collector of one JVM, apart from its memory. Kafka's start script names G1
// unless KAFKA_JVM_PERFORMANCE_OPTS is set. A JVM whose options name no collector chooses one by its CPUs and memory.
type collectorChoice struct {
	named        []Collector
	lacksDefault bool    // the script's G1 is not known to apply
	mayHaveG1    string  // why G1 may be named although named lacks it
	unread       string  // why Java's own choice is not known
	cpus         []Limit // rounded up; the lowest applies
}

// Collector returns the collector that the brokers' JVMs run. It fails if that is not known, or if they differ.
func (r *Resources) Collector() (Collector, error) {
	first, err := r.collector.choose(r.Memory)
	for i := 0; i < len(r.otherPools) && err == nil; i++ {
		var other Collector
		other, err = r.otherPools[i].choose(r.Memory)
		if err == nil && other.Name != first.Name {
			err = fmt.Errorf("the brokers' node pools have different collectors, %s and %s: give them the same one", first, other)
		}
	}
	return first, err
}

func (c *collectorChoice) choose(memory Limit) (Collector, error) {
	named := c.named
	if !c.lacksDefault && !slices.ContainsFunc(named, func(n Collector) bool { return n.Name == g1 }) {
		named = append(slices.Clip(named), Collector{g1, "the default of Kafka's start script"})
	}
	switch len(named) {
	case 0:
		return c.chooseAsJava(memory)
	case 1:
		return named[0], nil
	}
	return Collector{}, fmt.Errorf("the JVM would not start with two collectors, %s and %s: name only one, in %s",
		named[0], named[1], performanceVariable)
}

// chooseAsJava returns the collector of a JVM whose options name none.
func (c *collectorChoice) chooseAsJava(memory Limit) (Collector, error) {
	unknown := func(why string) (Collector, error) {
		return Collector{}, fmt.Errorf("the garbage collector is not known, and the result depends on it: %s; %s",
			why, nameCollector)
	}
	var whySerial string
	if memory.Value > 0 && memory.Value < serverMemory {
		whySerial = "with less than 1,792 MiB of memory, " + memory.Source
	}
	limitErr := memory.Err
	for _, cpus := range c.cpus {
		limitErr = cmp.Or(limitErr, cpus.Err)
		if cpus.Value == 1 {
			whySerial = "with one CPU, " + cpus.Source
		}
	}
	switch {
	case c.unread != "":
		return unknown(c.unread)
	case whySerial != "" && c.mayHaveG1 != "":
		return unknown("Java chooses the serial one " + whySerial + ", but " + c.mayHaveG1)
	case whySerial != "":
		return Collector{"Serial", "Java's choice " + whySerial}, nil
	case limitErr != nil:
		return unknown(limitErr.Error())
	}
	return Collector{g1, "Java's choice with at least two CPUs and 1,792 MiB of memory"}, nil
}

// readOption reads an option that names a collector or counts the CPUs, and returns false for any other. Of two switches
// for one collector, the later one wins.
func (c *collectorChoice) readOption(where, option string) bool {
	count, isCount := strings.CutPrefix(option, "-XX:ActiveProcessorCount=")
	cpus, _ := strconv.ParseInt(count, 10, 64) // 0 if it is no number
	match := collectorSwitch.FindStringSubmatch(option)
	switch {
	case isCount && cpus > 0:
		c.cpus = []Limit{{Value: cpus, Source: where}}
	case match == nil:
		return false
	default:
		name := match[2]
		c.named = slices.DeleteFunc(c.named, func(n Collector) bool { return n.Name == name })
		c.lacksDefault = c.lacksDefault || name == g1
		if match[1] == "+" {
			c.named = append(c.named, Collector{name, where})
		}
	}
	return true
}

// checkUnread notes what a text that is not read says about the choice.
func (c *collectorChoice) checkUnread(where, text string) {
	if found := choiceMention.FindString(text); found != "" {
		c.unread = fmt.Sprintf("%s: %s may change Java's choice", where, found)
	}
	if strings.Contains(text, "+UseG1GC") {
		c.mayHaveG1 = where + " has an option for G1 that is not read"
	}
}

// readService reads a container's CPUs, and whether its JVM gets the script's G1.
func (c *collectorChoice) readService(s *container.Service) {
	c.cpus = serviceCPUs(s)
	image := s.Image.Value
	isKnownImage := apacheImage.MatchString(image) || bitnamiImage.MatchString(image)
	hasUnreadParts := s.Built || s.Command != "" || s.AbsentEnvFile != ""
	switch {
	case s.Variables[performanceVariable].Value != "":
		c.lacksDefault = true
	case !isKnownImage || hasUnreadParts || nativeImage.MatchString(image):
		c.lacksDefault = true
		c.mayHaveG1 = "the container's image or command may name G1"
	case strings.Contains(image, "apache/kafka"): // it adds its archive of classes to the variable
		c.lacksDefault = true
	}
}
