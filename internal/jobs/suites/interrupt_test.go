package suites_test

import (
	"io"
	"os"
	"os/exec"
	"testing"

	"github.com/brokerlab/brokerlab/internal/jobs/suites"
)

func TestNoSpecRunsAfterASignalThatGinkgoMissed(t *testing.T) {
	const childVariable = "RUNNER_TEST_CHILD"
	if os.Getenv(childVariable) == "" { // Ginkgo runs specs only once in a process
		cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), childVariable+"=1")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("the child process = %v\n%s", err, out)
		}
		return
	}
	interrupted := make(chan struct{})
	close(interrupted)
	r, err := suites.Run(suites.Options{Suites: []string{"toys"}, Out: io.Discard, Interrupted: interrupted})
	if r != nil || err == nil || attempts != 0 {
		t.Errorf("Run = %v, %v after %d attempts of a spec, want an error and no attempt", r, err, attempts)
	}
}
