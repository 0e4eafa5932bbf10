package metadata

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"
)

// Status describes a store's connection to its log, and its progress in applying it.
type Status struct {
	Offset      int64     // offset of the next entry to apply
	End         int64     // the log's end offset when it was last read
	Connected   bool      // the latest read, the latest write and the latest heartbeat did not fail to reach the log
	LastContact time.Time // when the log last responded
	Err         error     // the failure, if Connected is false
	Fenced      bool      // see [Store.Fenced]
}

// Status returns the store's current status. It does not include [Image.Hash], which can be slow to compute.
func (s *Store) Status() Status {
	s.health.mu.Lock()
	defer s.health.mu.Unlock()
	offset := s.Image().offset
	status := Status{
		Offset:      offset,
		End:         max(offset, s.health.end),
		Connected:   true,
		LastContact: s.health.lastContact,
		Fenced:      s.Fenced(),
	}
	for _, err := range s.health.errs {
		if err != nil && status.Err == nil {
			status.Connected, status.Err = false, err
		}
	}
	return status
}

// Fenced reports whether the broker is fenced, either by a record in the log or because its session has expired. A
// store on which Join has not been called is not fenced. The call is cheap and takes no lock.
func (s *Store) Fenced() bool {
	m := s.member.Load()
	return m != nil && m.fenced.Load()
}

// logOperation is a kind of access to the log. Failures are tracked separately for each kind.
type logOperation int

const (
	opRead logOperation = iota
	opWrite
	opHeartbeat
	opCount
)

func (op logOperation) String() string {
	return [opCount]string{"read", "write", "send heartbeat"}[op]
}

// logHealth tracks whether the log is reachable, and logs when that changes. It is safe for concurrent use.
type logHealth struct {
	log     *slog.Logger
	servers []string

	mu          sync.Mutex // guards the fields below
	lastContact time.Time
	readAt      time.Time // when the log was last read successfully
	end         int64
	errs        [opCount]error // error of each operation's last attempt; nil after a success
	// text of each operation's last logMissingError, so that it is logged only once; "" after a success
	missingMessages [opCount]string
}

// recordSuccess records that an operation has succeeded.
func (h *logHealth) recordSuccess(op logOperation) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lastContact = time.Now()
	if op == opRead {
		h.readAt = h.lastContact
	}
	h.missingMessages[op] = ""
	if h.errs[op] != nil {
		h.errs[op] = nil
		h.log.Info("metadata log is reachable again", slog.String("to", op.String()))
	}
}

// recordRead records a successful read, and the log's end offset.
func (h *logHealth) recordRead(end int64) {
	h.recordSuccess(opRead)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.end = end
}

// recordFailure records that an operation has failed. It logs a logMissingError unless the same message is already
// recorded for any operation. It logs any other error only if the operation's previous attempt did not fail.
func (h *logHealth) recordFailure(op logOperation, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if missing, ok := errors.AsType[*logMissingError](err); ok {
		if !slices.Contains(h.missingMessages[:], missing.text) {
			h.log.Error("metadata log was lost or replaced: continuing with the last known metadata",
				slog.String("servers", strings.Join(h.servers, ",")), slog.String("error", missing.text))
		}
		h.missingMessages[op] = missing.text
	} else if h.errs[op] == nil {
		h.log.Warn("metadata log is unreachable: continuing with the last known metadata",
			slog.String("to", op.String()), slog.Any("error", err))
	}
	h.errs[op] = err
}

// upToDateAt returns the last time at which the image counts as up to date. That is now, unless the last read failed,
// in which case it is the time of the last successful read.
func (h *logHealth) upToDateAt() time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.errs[opRead] == nil {
		return time.Now()
	}
	return h.readAt
}

// lastRead returns the time of the last successful read.
func (h *logHealth) lastRead() time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.readAt
}
