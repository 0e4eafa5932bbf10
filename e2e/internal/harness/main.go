package harness

import (
	"cmp"
	"errors"
	"flag"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"testing"
)

// Main prepares the process, and runs the tests of a package.
func Main(m *testing.M) {
	flag.Parse() //nolint:revive // this is the body of TestMain
	if err := errors.Join(setParallelism(), setSharedEnvironment()); err != nil {
		panic(err)
	}
	// Under nohup or in the background these signals are ignored, and the programs that tests start would inherit that.
	// Installing a handler prevents it, because handlers are not inherited.
	for _, sig := range []os.Signal{syscall.SIGHUP, syscall.SIGINT} {
		if signal.Ignored(sig) {
			signal.Notify(make(chan os.Signal, 1), sig)
		}
	}
	m.Run()
}

// setSharedEnvironment sets the variables that all tests need, because a parallel test cannot call t.Setenv. Runs do
// not wait for the run lock, and real librdkafka groups default to the Python of make client-libraries. JVMs leave out
// their optimizing compiler, which takes much of the CPU time of one that runs for a minute.
func setSharedEnvironment() error {
	python, err := filepath.Abs(cmp.Or(os.Getenv("BROKERLAB_PYTHON"), inRepository("build/clients/venv/bin/python")))
	if err != nil {
		return err
	}
	return errors.Join(os.Setenv("BROKERLAB_PYTHON", python), os.Setenv("BROKERLAB_WAIT", "no"),
		os.Setenv("JAVA_TOOL_OPTIONS", "-XX:TieredStopAtLevel=1"))
}
