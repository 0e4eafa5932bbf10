package broker

import (
	"log/slog"
	"os"
	"time"
)

// fileState holds the attributes by which a change of a file is detected.
type fileState struct {
	size     int64
	modified time.Time
}

// watchStores checks the key and trust store files every [Config].StoreWatch and reloads those that have changed, until
// the broker stops. It polls, because a store is often a symbolic link whose target is replaced.
//
// The states parameter holds the initial state of the files, from [Broker.allStoreStates].
func (b *Broker) watchStores(states map[string]map[string]fileState) {
	ticker := time.NewTicker(b.cfg.StoreWatch)
	defer ticker.Stop()
	for {
		select {
		case <-b.stop:
			return
		case <-ticker.C:
		}
		for _, l := range *b.listeners.Load() {
			b.reloadStoresIfChanged(l, states)
		}
	}
}

// allStoreStates returns the state of each store file, keyed by listener name and then by path. Call it before the
// broker signals that it is ready, so that no later change is missed.
func (b *Broker) allStoreStates() map[string]map[string]fileState {
	states := map[string]map[string]fileState{}
	for _, l := range *b.listeners.Load() {
		states[l.Name] = b.storeStates(l)
	}
	return states
}

// reloadStoresIfChanged reloads a listener's key and trust stores if a file's current state differs from its entry in
// the states map. It always updates the map. A path without an entry does not count as a change. A failed reload is
// logged, and is not retried until a file changes again.
func (b *Broker) reloadStoresIfChanged(l *boundListener, states map[string]map[string]fileState) {
	current, previous := b.storeStates(l), states[l.Name]
	states[l.Name] = current
	changedPath := ""
	for path, state := range current {
		if old, known := previous[path]; known && old != state {
			changedPath = path
		}
	}
	if changedPath == "" {
		return
	}
	if err := b.api.ReloadStores(l.Name); err != nil {
		b.log.Error("cannot load a changed key or trust store; keeping the previous one",
			slog.String("listener", l.Name), slog.String("path", changedPath), slog.Any("error", err))
	}
}

// storeStates returns the current state of a listener's key and trust store files, keyed by path. A file that cannot be
// examined, such as a missing one, has the zero state.
func (b *Broker) storeStates(l *boundListener) map[string]fileState {
	states := map[string]fileState{}
	if !l.Protocol.TLS() {
		return states
	}
	for _, name := range []string{"ssl.keystore.location", "ssl.truststore.location"} {
		path := b.api.Config(l.Name, name)
		if path == "" {
			continue
		}
		states[path] = fileState{}
		if info, err := os.Stat(path); err == nil {
			states[path] = fileState{info.Size(), info.ModTime()}
		}
	}
	return states
}
