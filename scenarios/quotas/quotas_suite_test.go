package quotas_test

import (
	"testing"

	_ "github.com/brokerlab/brokerlab/scenarios/quotas"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

func TestQuotas(f *testing.T) { stage.RunSuite(f, "quotas") }
