package specs

import (
	"os"
	"testing"

	. "github.com/onsi/ginkgo/v2"

	"github.com/brokerlab/brokerlab/scenarios/labtest"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

func TestMain(m *testing.M) { labtest.Main(m) }

func TestSpecs(t *testing.T) { stage.RunSuite(t, "cached") }

var _ = It("starts a lab", func(ctx SpecContext) { stage.New(ctx, stage.Broker(os.Getenv("BROKER_CONFIG"))) })
