package serverconfig

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/go-units"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig/container"
)

// Resources are the limits that a file states for a broker's process.
type Resources struct {
	Heap, Memory Limit // in bytes
	Descriptors  Limit
	// DefaultHeap is the heap that a Compose service's image has if Heap is not stated. It is zero if that is not known.
	DefaultHeap Limit
	// JVMOptions are the other options that decide how much a JVM holds, apart from [Resources.Collector].
	// JVMOptionsErr says why they may be incomplete.
	JVMOptions    []string
	JVMOptionsErr error
	// StatesJVM is set for a container or a Kafka resource. Another file says nothing about its broker's JVM.
	StatesJVM bool
	// IsNative is set for an image without a JVM, which does not read the JVM's options.
	IsNative bool

	heapPercent float64    // of Memory; 0 unless Heap follows from that
	largestHeap int64      // that heapPercent gives; 0 for any
	heapSizes   []heapSize // of a container, in the order of the JVM's command line
	ipv4Only    bool       // every broker's JVM has [IPv4OnlyOption]

	collector  collectorChoice
	otherPools []collectorChoice // of a Kafka resource's further pools of brokers
}

// Limit is one of [Resources]. The zero value means that the file does not state it.
type Limit struct {
	Value  int64
	Source string // "file:line", or how Value follows from that line
	Err    error  // why a stated limit is not known; it matters only to a caller that needs the limit

	fromDotEnv bool
	template   string // see [Setting.Template]
}

// Resources returns the limits that the file states.
func (f *File) Resources() Resources { return f.resources }

// ResourcesOf returns the limits that the file of a configuration states.
func ResourcesOf(c *Config) Resources {
	r := c.resources
	if isUnreadResource := !r.StatesJVM && r.Memory.Err != nil; isUnreadResource {
		r.JVMOptionsErr = r.Memory.Err
	}
	if r.Heap == (Limit{}) {
		for _, key := range slices.Sorted(maps.Keys(c.Properties)) {
			r.checkUnread(c.Where(key), key+"="+c.Properties[key])
		}
	}
	return r
}

var (
	maxHeapOption  = regexp.MustCompile(`\A(?:-Xmx|-XX:MaxHeapSize=)(.*)`)
	capacityOption = regexp.MustCompile(`\A(` + capacitySwitches + `|(` + capacitySizes + `)\w+)\z`)
	// capacityMention also matches such an option within a command, or with a placeholder as its value.
	capacityMention = regexp.MustCompile(`-XX:\+Use(` + otherCollectors + `)GC|` + capacitySwitches + "|" + capacitySizes)
)

const (
	capacitySwitches = `-XX:(-UseCompressedOops|-UseCompressedClassPointers|\+UseCompactObjectHeaders)`
	capacitySizes    = `-Xmn|-XX:(MaxDirectMemorySize|G1HeapRegionSize|NewRatio|NewSize|MaxNewSize|ObjectAlignmentInBytes)=`
)

// parseLimit reads the value of a variable or a field. example is a valid value, for the error.
func parseLimit(v container.Variable, example string, parse func(string) (int64, error)) Limit {
	n, err := parse(v.Value)
	switch {
	case err == nil && n > 0:
		return Limit{Value: n, Source: place(v), fromDotEnv: v.FromDotEnv, template: v.Template}
	case v.Unknown != "":
		return unknownLimit(v, v.Unknown)
	}
	return Limit{Err: fmt.Errorf("%s: invalid %s %.40q (example: %s)", place(v), v.Name, v.Value, example)}
}

func unknownLimit(v container.Variable, why string) Limit {
	return Limit{Err: fmt.Errorf("%s: %s is not known: %s", place(v), v.Name, why)}
}

// SetMemory replaces the memory limit. A heap that is a share of that limit changes with it.
func (r *Resources) SetMemory(memory Limit) {
	r.Memory = memory
	if r.heapPercent == 0 || memory == (Limit{}) {
		return
	}
	r.Heap = Limit{
		Value:  int64(float64(memory.Value) * r.heapPercent / 100),
		Source: fmt.Sprintf("%v %% of the memory in %s", r.heapPercent, memory.Source),
		Err:    memory.Err,
	}
	if r.largestHeap > 0 && r.Heap.Value > r.largestHeap {
		r.Heap = Limit{Value: r.largestHeap, Source: "Strimzi's largest default"}
	}
}

// containerResources reads the limits of a Compose service, or of an environment file.
func containerResources(s *container.Service) Resources {
	r := Resources{StatesJVM: true}
	if isLimited(s.Memory) {
		r.Memory = parseLimit(s.Memory, "768m", units.RAMInBytes)
	}
	if isLimited(s.Descriptors) {
		parseCount := func(text string) (int64, error) { return strconv.ParseInt(text, 10, 64) }
		r.Descriptors = parseLimit(s.Descriptors, "65536", parseCount)
	}
	r.collector.readService(s)
	r.readJVMOptions(s.Variables)
	r.checkUnreadOfService(s)
	r.checkPlaceholders(s.Variables)
	r.IsNative = nativeImage.MatchString(s.Image.Value)
	runsKafkasScript := apacheImage.MatchString(s.Image.Value) && !r.IsNative
	mayStateHeapElsewhere := s.Built || s.AbsentEnvFile != ""
	if runsKafkasScript && !mayStateHeapElsewhere {
		r.DefaultHeap = Limit{Value: 1 << 30, Source: "the default of Kafka's start script"}
	}
	r.SetMemory(r.Memory)
	return r
}

// isLimited is false for a limit that is absent, or has one of Docker's values for none.
func isLimited(v container.Variable) bool { return v.Value != "" && v.Value != "0" && v.Value != "-1" }

// jvmVariables returns the variables with options of the JVM, in the order of its command line.
func jvmVariables() []string {
	return []string{"JAVA_TOOL_OPTIONS", "KAFKA_HEAP_OPTS", performanceVariable, "KAFKA_OPTS", "_JAVA_OPTIONS"}
}

// jvmOption is an option of a JVM's command line, with the variable that has it.
type jvmOption struct {
	text string
	in   *container.Variable
}

// commandLine returns the options of [jvmVariables].
func commandLine(variables map[string]container.Variable) (options []jvmOption) {
	for _, name := range jvmVariables() {
		for word := range strings.FieldsSeq(variables[name].Value) {
			options = append(options, jvmOption{text: strings.Trim(word, `"'`), in: new(variables[name])})
		}
	}
	return options
}

// readJVMOptions reads the heap and the other options.
func (r *Resources) readJVMOptions(variables map[string]container.Variable) {
	options := commandLine(variables)
	r.readHeap(options, variables["KAFKA_HEAP_OPTS"])
	for _, o := range options {
		r.noteOption(place(*o.in), o.text)
	}
	var all []string
	for _, name := range jvmVariables() {
		all = append(all, variables[name].Value)
	}
	r.ipv4Only = HasIPv4OnlyOption(strings.Join(all, " "))
}

// readHeap reads the heap from a command line. The first of these applies:
//
//  1. It is unknown if an option that is not read could change it.
//  2. It is the last -Xmx.
//  3. It is a share of the memory if KAFKA_HEAP_OPTS is set: the last MaxRAMPercentage, or the JVM's default.
//  4. It is not stated.
func (r *Resources) readHeap(options []jvmOption, heapOptions container.Variable) {
	var largest Limit
	percentage := "25" // the JVM's default
	var unread []jvmOption
	for _, o := range options {
		// For an empty KAFKA_HEAP_OPTS, Kafka's script has its own sizes, which replace the earlier ones.
		isReplaced := heapOptions.Value == "" && o.in.Name == "JAVA_TOOL_OPTIONS"
		if match := heapSizeOption.FindStringSubmatch(o.text); match != nil && !isReplaced {
			r.heapSizes = append(r.heapSizes, heapSize{option: match[1], size: match[2], where: place(*o.in)})
		}
		xmx := maxHeapOption.FindStringSubmatch(o.text)
		share, isShare := strings.CutPrefix(o.text, "-XX:MaxRAMPercentage=")
		switch {
		case xmx != nil && isReplaced:
		case xmx != nil:
			largest = parseLimit(heapVariable(*o.in, o.text, xmx[1]), "512m", units.RAMInBytes)
		case isShare:
			percentage = share
		case strings.HasPrefix(o.text, "-XX:InitialRAMPercentage="): // the largest heap caps it
		default:
			unread = append(unread, o)
		}
	}
	r.Heap = largest
	if largest == (Limit{}) && heapOptions.Value != "" {
		r.setHeapPercent(heapOptions, percentage)
	}
	for _, o := range unread {
		r.checkUnread(place(*o.in), o.text)
	}
}

// heapVariable returns the size of an option -Xmx as a variable. The other options of v may have variables of their
// own.
func heapVariable(v container.Variable, option, size string) container.Variable {
	if v.Template == "" || slices.Contains(strings.Fields(v.Template), option) {
		v.Template = ""
		v.FromDotEnv = false
	} else {
		v.Template = container.Placeholder
	}
	v.Name = "-Xmx"
	v.Value = size
	return v
}

// noteOption reads an option of the JVM. A switch replaces an earlier one with the other sign.
func (r *Resources) noteOption(where, option string) {
	opposite := strings.NewReplacer("-XX:+", "-XX:-", "-XX:-", "-XX:+").Replace(option)
	if opposite != option {
		r.JVMOptions = slices.DeleteFunc(r.JVMOptions, func(earlier string) bool { return earlier == opposite })
	}
	switch {
	case capacityOption.MatchString(option):
		r.JVMOptions = append(r.JVMOptions, option)
	case r.collector.readOption(where, option):
	default:
		r.checkUnreadOption(where, option)
	}
}

// checkUnreadOption makes the JVM's options unknown if a text that is not read has one of them.
func (r *Resources) checkUnreadOption(where, text string) {
	r.collector.checkUnread(where, text)
	found := capacityMention.FindString(text)
	if found == "" {
		return
	}
	variable := "KAFKA_OPTS"
	if CollectorOf(found) != "" {
		variable = performanceVariable // or Kafka's script adds a second one
	}
	r.JVMOptionsErr = fmt.Errorf("%s: the JVM's option %s cannot be read, and the result depends on it: "+
		"move it, with its value, to %s or to Strimzi's jvmOptions", where, found, variable)
}

// setHeapPercent reads the heap of a JVM whose options have no -Xmx. It is unknown until there is a memory limit.
func (r *Resources) setHeapPercent(options container.Variable, percentage string) {
	options.Name = "the heap of " + options.Name
	percent, err := strconv.ParseFloat(percentage, 64)
	isPercentage := err == nil && percent > 0 && percent <= 100
	switch {
	case options.Unknown != "":
		r.Heap = unknownLimit(options, options.Unknown)
	case !isPercentage:
		r.Heap = unknownLimit(options, fmt.Sprintf("invalid MaxRAMPercentage %.40q (example: 50)", percentage))
	default:
		r.heapPercent = percent
		r.Heap = unknownLimit(options, "without -Xmx and a memory limit, it depends on the host")
	}
}
