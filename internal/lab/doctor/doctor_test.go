package doctor

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/base/machine"
)

func TestATimeoutOrAnOldKernelIsNotBlamedOnPrivileges(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	late := markTimeout(ctx, io.EOF)
	for cause, want := range map[error]string{late: "busy", machine.ErrOldKernel: "newer kernel"} {
		got := labRemedy(fmt.Errorf("bring up lab: %w", cause))
		if !strings.Contains(got, want) || strings.Contains(got, "sudo") {
			t.Errorf("labRemedy(%v) = %q, want %q and no sudo", cause, got, want)
		}
	}
}
