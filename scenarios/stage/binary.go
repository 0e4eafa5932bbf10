package stage

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"

	"github.com/brokerlab/brokerlab/internal/dev/testenv/testbinary"
)

// BinaryVariable is the environment variable with the path of the brokerlab binary that runs brokers and lab owner
// processes.
const BinaryVariable = "BROKERLAB_BINARY"

// builtBinary caches the brokerlab binary that a test process builds, because a test binary cannot run brokers itself.
var builtBinary struct { //nolint:gochecknoglobals // one build per test process
	once sync.Once
	path string
	err  error
}

// Binary returns the path of the brokerlab binary. That is the value of [BinaryVariable] if it is set. Otherwise it is
// this process's executable, except under `go test`, where Binary builds brokerlab once per process. When
// the binary or its sources change, `go test` does not reuse the cached result of a test that called Binary.
func Binary(ctx context.Context) (string, error) {
	if path := os.Getenv(BinaryVariable); path != "" {
		testbinary.Watch(path)
		return path, nil
	}
	self, err := os.Executable()
	if err != nil {
		return "", fmt.Errorf("find this binary: %w", err)
	}
	if !strings.HasSuffix(self, ".test") {
		return self, nil
	}
	builtBinary.once.Do(func() { builtBinary.path, builtBinary.err = testbinary.Build(ctx) })
	return builtBinary.path, builtBinary.err
}
