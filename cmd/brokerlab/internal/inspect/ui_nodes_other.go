//go:build !linux

package inspect

import "github.com/brokerlab/brokerlab/internal/webui"

func (s *uiSource) openLab() (webui.Target, error) {
	_, err := new(labOptions).connect(s.ctx, s.env.Stderr, &s.o.BootstrapOptions)
	return webui.Target{}, err
}
