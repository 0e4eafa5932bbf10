package plain

import (
	"os"
	"testing"

	"github.com/brokerlab/brokerlab/scenarios/labtest"
)

func TestMain(m *testing.M) { labtest.Main(m) }

func TestTheLabStarts(t *testing.T) { labtest.Start(t, os.Getenv("LAB_FILE")) }
