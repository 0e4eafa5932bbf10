package api

import (
	"log/slog"
	"maps"
)

// NotifyMetadataChanged notifies the server of a new metadata image. It does not block. A background goroutine then
// applies any broker configs that were altered through another broker.
func (s *Server) NotifyMetadataChanged() {
	select {
	case s.metadataChanged <- struct{}{}:
	default:
	}
}

// followConfigs applies the broker configs after each metadata change, until the server is closed.
func (s *Server) followConfigs() {
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-s.metadataChanged:
		}
		func() {
			defer s.opts.Panics.Stop()
			s.configMu.Lock()
			defer s.configMu.Unlock()
			s.applyLatestConfigs()
		}()
	}
}

// applyLatestConfigs applies the dynamic configs of the current metadata image if they differ from those applied last.
// It also resends the configs to an engine that has missed them. A change that cannot be applied is logged and skipped:
// the broker that accepted it may have other listeners or other files. The caller must hold configMu.
func (s *Server) applyLatestConfigs() {
	current, next := s.appliedConfigs, s.brokerConfigs()
	if s.engineConfigsStale {
		s.sendConfigsToEngine(next)
	}
	if current == nil {
		return
	}
	if maps.Equal(current.clusterWide, next.clusterWide) && maps.Equal(current.perBroker, next.perBroker) {
		return
	}
	s.appliedConfigs = next
	changedConfigs := map[string]bool{}
	for name, value := range next.dynamicValues() {
		if oldValue, wasSet := current.dynamicValues()[name]; !wasSet || oldValue != value {
			changedConfigs[name] = true
		}
	}
	prepared, err := s.prepare(current, next, changedConfigs)
	if err != nil {
		s.opts.Log.Error("cannot apply broker configs altered through another broker", slog.Any("error", err))
		return
	}
	finish := prepared.Commit()
	finish()
	s.opts.Log.Info("applied broker configs altered through another broker")
}
