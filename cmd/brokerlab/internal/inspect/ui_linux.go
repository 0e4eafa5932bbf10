package inspect

import (
	"github.com/brokerlab/brokerlab/internal/webui"
	"github.com/brokerlab/brokerlab/internal/webui/labview"
)

func labSection(name string) webui.Section { return labview.NewSection(name) }
