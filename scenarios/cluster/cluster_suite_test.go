package cluster_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	_ "github.com/brokerlab/brokerlab/scenarios/cluster"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

func TestCluster(t *testing.T) {
	installed, _ := filepath.Abs("../../build/clients/venv/bin/python") // by scripts/clients.sh
	if _, err := os.Stat(installed); err == nil && os.Getenv(kafkahome.PythonVariable) == "" {
		t.Setenv(kafkahome.PythonVariable, installed)
	}
	stage.RunSuite(t, "cluster")
}
