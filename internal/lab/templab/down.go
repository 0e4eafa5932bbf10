package templab

import (
	"context"
	"time"

	"github.com/brokerlab/brokerlab/netlab"
)

// Down removes a lab, even if ctx has ended.
func Down(ctx context.Context, lab *netlab.Lab) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	return lab.Down(ctx)
}
