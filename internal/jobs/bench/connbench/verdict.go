package connbench

import "github.com/brokerlab/brokerlab/scenarios/fleet"

// Kind is the reason why a run ended.
type Kind string

// The kinds of verdict.
const (
	EndMax          Kind = "max"             // the last step completed with all connections open
	EndLatency      Kind = "latency bound"   // first responses took longer than [Options.MaxLatency]
	EndLimit        Kind = "limit"           // the target's limit in [Verdict.Limit] was reached
	EndShortage     Kind = "client shortage" // the clients ran out of ports, file descriptors or memory
	EndFiles        Kind = "target files"    // the target has only its reserve of file descriptors left
	EndMemory       Kind = "target memory"   // the target's JVM ran out of memory, or its cgroup has only a reserve left
	EndGone         Kind = "target gone"     // the target's process ended, or stopped listening
	EndSlow         Kind = "target slow"     // a client timed out while the target lacked CPU time
	EndRequests     Kind = "request errors"  // active clients got responses with error codes
	EndUndetermined Kind = "undetermined"    // the evidence does not settle the cause; see [Verdict.Candidates]
	EndUnexplained  Kind = "unexplained"     // clients failed, and nothing that could be read explains it
	EndInterrupted  Kind = "interrupted"     // the run's context ended
)

// The kinds of verdict that blame a client process. They say nothing about the target.
const (
	EndWorkerLost        Kind = "worker lost"        // it ended, or its topic could not be reached
	EndWorkerOverloaded  Kind = "worker overloaded"  // a fleet worker lacked CPU time
	EndWorkerUnconnected Kind = "worker unconnected" // a fleet worker cannot reach a target that the coordinator can
)

// The values of [Verdict.Side].
const (
	sideTarget = "target"
	sideClient = "client"
	sideBoth   = "both"
	sideNone   = "none"
)

// Verdict says why a run ended, and at how many connections.
type Verdict struct {
	Kind Kind `json:"kind"`
	// Connections were open at the end. For [EndGone] and [EndMemory], it is the most that were open at one time.
	Connections int         `json:"connections"`
	Others      int         `json:"others,omitempty"` // the slots of Limit that other clients hold
	Side        string      `json:"side"`             // what must change for a larger run: target, client, both or none
	Text        string      `json:"text"`
	Limit       *LimitValue `json:"limit,omitempty"`
	Certain     bool        `json:"certain"`            // the evidence settles the cause
	Failures    []Failure   `json:"failures,omitempty"` // the failed clients, grouped by outcome and phase
	// Candidates are the possible causes of an undetermined end.
	Candidates []Candidate `json:"candidates,omitempty"`
	// Log is the end of the target's log, for [EndGone] and [EndMemory], if it could be read.
	Log []string `json:"log,omitempty"`
	// MemoryLimit is the limit of the target's cgroup, in bytes. With [EndMemory], the run stopped short of it, and the
	// target is still up. With [EndGone], the kernel's OOM killer ended a process in that cgroup. Otherwise it is 0.
	MemoryLimit int64 `json:"memoryLimitBytes,omitempty"`
	// CPUShortage is a [Step.CPUShortage] without which the verdict could have been another. Either a timeout or late
	// responses ended the run and no limit explains them, or a faster run could have reached a rate.
	CPUShortage string `json:"cpuShortage,omitempty"`
}

// targetFailed reports whether the target has ended or run out of memory, so that it cannot be measured any further.
func (v *Verdict) targetFailed() bool { return v.Kind == EndGone || v.Kind == EndMemory }

// blamesWorker reports whether a client process ended the run.
func (v *Verdict) blamesWorker() bool {
	return v.Kind == EndWorkerLost || v.Kind == EndWorkerOverloaded || v.Kind == EndWorkerUnconnected
}

// Candidate is a possible cause of the end of a run.
type Candidate struct {
	// Name is that of a limit, such as [MaxConnections], that of a [Kind], such as [EndSlow], or "proxy".
	Name  string      `json:"name"`
	Limit *LimitValue `json:"limit,omitempty"` // absent if the value could not be read, or if the cause is no limit
	Why   string      `json:"why"`             // the evidence for the cause, or the evidence that is missing

	others int // the slots of Limit that other clients are known to hold
}

// Failure is a group of clients that failed with the same outcome in the same phase. Error, After and Local are those
// of the first one.
type Failure struct {
	Count   int           `json:"count"`
	Outcome fleet.Outcome `json:"outcome"`
	Phase   fleet.Phase   `json:"phase"`
	Error   string        `json:"error"`
	After   float64       `json:"afterSeconds"` // from the client's start to its failure
	Local   string        `json:"from,omitempty"`
}
