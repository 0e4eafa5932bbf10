package lab

import (
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
