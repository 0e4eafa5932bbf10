package netlab

import (
	"os"
	"testing"
)

func TestUpReplacesATemporaryLabThatIsBeingRemoved(t *testing.T) {
	t.Parallel()
	lab := startLab(t, echoNode, Options{Temporary: true})
	if err := os.Remove(lab.dir.path("owner.sock")); err != nil { // as its owner does before it waits for the lab's lock
		t.Fatal(err)
	}
	again, err := Up(testContext(t), lab.state.Asked, Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer again.Close()
	found, err := Up(testContext(t), lab.state.Asked, Options{Temporary: true})
	if err != nil {
		t.Fatal(err)
	}
	defer found.Close()
	if !lab.Temporary() || again.Temporary() || found.Temporary() {
		t.Errorf("Temporary = %v, %v when rebuilt and %v when found, want true, false and false", lab.Temporary(), again.Temporary(), found.Temporary())
	}
}

// A later process can get the PID of the lab's creator.
func TestAKeptLabIsNotTemporary(t *testing.T) {
	t.Parallel()
	lab := Lab{dir: labDir(t.TempDir()), state: &labState{Creator: os.Getpid(), CreatorNamespace: pidNamespace()}}
	before := lab.Temporary()
	if err := lab.Keep(); err != nil || !before || lab.Temporary() {
		t.Errorf("Temporary = %v before Keep (%v) and %v after it, want true and false", before, err, lab.Temporary())
	}
}

func TestALabIsNotTemporaryForItsCreatorsPIDInAnotherContainer(t *testing.T) {
	t.Parallel()
	lab := Lab{state: &labState{Creator: os.Getpid(), CreatorNamespace: "pid:[1]"}}
	if lab.Temporary() {
		t.Error("Temporary = true, want false")
	}
}
