package crew

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// messageKind is the type of a message.
type messageKind string

const (
	// kindOffer comes from the coordinator, and invites the partition's owner to accept the assignment. Its value is
	// the coordinator's name.
	kindOffer messageKind = "offer"
	// kindTake comes from a worker, which accepts the assignment. Its value is the worker's name.
	kindTake messageKind = "take"
	// kindData carries the next chunk of the coordinator's commands or of the worker's responses.
	kindData messageKind = "data"
	// kindEnd ends the stream of commands or responses. From a worker, its value is the error text, or empty on
	// success.
	kindEnd messageKind = "end"
)

// message is a decoded record of the topic or of the reports topic. The value field is the record's value, and the
// other fields are record headers.
type message struct {
	kind      messageKind
	runID     string // the member ID of the coordinator
	partition int32  // the partition of the assignment
	total     int32  // the number of assignments in the run
	from      string // the member ID of the sender
	to        string // the member ID of the recipient; "" in an offer and in a worker's messages
	seq       int64  // the sequence number of a chunk, starting at 0
	value     []byte
}

// maxValueSize is the size in bytes of the largest record value that is accepted. chunkSize is the size of the largest
// value that is sent, and is well below the default message.max.bytes.
const (
	maxValueSize = 1 << 20
	chunkSize    = 512 << 10
)

// encode returns the message as a record for the given topic and recordPartition. On the reports topic, recordPartition
// differs from the partition of the assignment that the message is about. The header "share" holds the assignment's
// partition, and the header "of" holds the number of assignments in the run.
func (msg *message) encode(topic string, recordPartition int32) *kgo.Record {
	header := func(key, value string) kgo.RecordHeader { return kgo.RecordHeader{Key: key, Value: []byte(value)} }
	return &kgo.Record{
		Topic: topic, Partition: recordPartition,
		Key: fmt.Appendf(nil, "%s/%d", msg.runID, msg.partition), Value: msg.value,
		Headers: []kgo.RecordHeader{
			header("kind", string(msg.kind)), header("run", msg.runID),
			header("share", strconv.Itoa(int(msg.partition))), header("of", strconv.Itoa(int(msg.total))),
			header("from", msg.from), header("to", msg.to), header("seq", strconv.FormatInt(msg.seq, 10)),
		},
	}
}

// decodeMessage decodes and validates a record that [message.encode] has written. The error describes why the record is
// not a valid message.
func decodeMessage(rec *kgo.Record) (*message, error) {
	msg := &message{value: rec.Value, partition: -1}
	var errs []error
	for _, h := range rec.Headers {
		text := string(h.Value)
		switch h.Key {
		case "kind":
			msg.kind = messageKind(text)
		case "run":
			msg.runID = text
		case "from":
			msg.from = text
		case "to":
			msg.to = text
		case "share":
			msg.partition = parseNumber[int32](text, &errs)
		case "of":
			msg.total = parseNumber[int32](text, &errs)
		case "seq":
			msg.seq = parseNumber[int64](text, &errs)
		}
	}
	switch msg.kind {
	case kindOffer, kindTake, kindData, kindEnd:
	default:
		errs = append(errs, fmt.Errorf("invalid kind %.20q", msg.kind))
	}
	if msg.runID == "" || msg.from == "" || msg.partition < 0 || len(msg.value) > maxValueSize {
		errs = append(errs, errors.New("the run, from or share header is missing, or the value is too long"))
	}
	return msg, errors.Join(errs...)
}

// parseNumber parses a non-negative header value. If the value is invalid or does not fit in N, it appends an error to
// errs.
func parseNumber[N int32 | int64](text string, errs *[]error) N {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 || int64(N(n)) != n {
		*errs = append(*errs, fmt.Errorf("invalid number %.20q", text))
	}
	return N(n)
}

// unrecognizedRecords counts the records that are not valid messages. To limit the output, it logs only the first,
// second, fourth, eighth and so on.
type unrecognizedRecords struct {
	count int
	log   func(string)
}

// add counts a record that err describes as invalid, and logs it if the count is a power of two.
func (u *unrecognizedRecords) add(rec *kgo.Record, err error) {
	u.count++
	if u.count&(u.count-1) == 0 { // count is a power of two
		u.log(fmt.Sprintf("topic %s, partition %d, offset %d: ignored an unrecognized record (%s); %d so far",
			rec.Topic, rec.Partition, rec.Offset, strings.ReplaceAll(err.Error(), "\n", "; "), u.count))
	}
}
