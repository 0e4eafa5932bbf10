package metadata

import (
	"errors"
	"fmt"
	"testing"
)

func TestUpdateWritesARejectedChangeOnce(t *testing.T) {
	t.Parallel()
	s := open(t, Options{})
	before := s.Image().offset
	err := s.Update(t.Context(), func(*Image) ([]Record, error) {
		return []Record{RemoveScram{User: "nobody", Mechanism: ScramSHA256}}, nil
	})
	if written := s.Image().offset - before; !errors.Is(err, ErrNotFound) || written != 1 {
		t.Errorf("Update() = %v after %d entries, want %v after 1", err, written, ErrNotFound)
	}
}

// appendToConfig adds text to a config. It calls afterRead between each read and its write.
func appendToConfig(t *testing.T, s *Store, text string, afterRead func()) {
	t.Helper()
	err := s.UpdateConfigs(testContext(t), func(write func([]Record) error) error {
		value := s.Image().Configs(broker1)["list"] + text
		afterRead()
		return write([]Record{SetConfig{Resource: broker1, Name: "list", Value: &value}})
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestUpdateConfigsReadsAgainAfterAnotherBrokersChange(t *testing.T) {
	t.Parallel()
	c := newSharedCluster(t, 1)
	a := open(t, remoteOptions(c, 1))
	b := open(t, remoteOptions(c, 2))
	attempts := 0
	appendToConfig(t, a, "a", func() {
		attempts++
		if attempts <= 2 {
			appendToConfig(t, b, fmt.Sprint("b", attempts), func() {})
		}
	})
	if got, want := a.Image().Configs(broker1)["list"], "b1b2a"; got != want {
		t.Errorf("the config = %q, want %q", got, want)
	}
	waitForSameImage(t, a, b)
}
