package kafkaagent

import (
	"errors"
	"fmt"
)

// Errors of a process that has or had an agent.
var (
	ErrExited      = errors.New("the process has exited")
	ErrTimeout     = errors.New("no response from the JVM")
	ErrUnsupported = errors.New("unsupported Kafka version")
	ErrNotServing  = errors.New("no Kafka network threads: the broker is starting or stopping, or the JVM is not Kafka")
)

// Reason is the check that refused a process.
type Reason string

// The reasons of a [RefusedError].
const (
	NoProcess          Reason = "no-process"
	NoPermission       Reason = "no-permission"
	NotLoaded          Reason = "not-loaded" // no agent of this version, and Options.Attach is false
	NotJVM             Reason = "not-jvm"
	JDKReplaced        Reason = "jdk-replaced" // its files on disk are no longer those that it runs
	OldJava            Reason = "old-java"
	FewDescriptors     Reason = "few-descriptors"
	FewThreads         Reason = "few-threads"
	UnwritableTmp      Reason = "unwritable-tmp"    // also a full one
	NoSignalHandler    Reason = "no-signal-handler" // -Xrs, or a JVM that has only just started
	AttachDisabled     Reason = "attach-disabled"
	DynamicLoadingOff  Reason = "dynamic-loading-off"
	OptionsUnknown     Reason = "options-unknown" // a file with JVM options cannot be read, or has changed
	NotKafka           Reason = "not-kafka"       // also a broker that does not serve yet
	Stopped            Reason = "stopped"
	UnsafeTmpDirectory Reason = "unsafe-tmp"
	NoTool             Reason = "no-tool" // no jattach, and no jcmd that can reach the process; or no /bin/sh or cat
)

// RefusedError says why [Connect] or [Agent.List] left a process untouched.
type RefusedError struct {
	PID    int
	Reason Reason
	Detail string // continues the sentence "process PID"
}

// Error names the process and the cause.
func (e *RefusedError) Error() string { return fmt.Sprintf("process %d %s", e.PID, e.Detail) }
