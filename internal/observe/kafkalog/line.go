package kafkalog

import (
	"cmp"
	"encoding/json"
	"errors"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/tidwall/gjson"
)

// pieceSize is the length at which container runtimes split a line.
const pieceSize = 16 << 10

var (
	errCutOff  = errors.New("the entry is cut off, wrapped or damaged")
	quoted     = regexp.MustCompile(`(?:\bmsg=|"message" : )"$`) // logfmt, and JSON with a field per line
	dockerTime = regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9}Z `)
)

// readLine counts a line if its message is an entry. The first mark decides the kind, as clients choose much of what follows it.
func (r *reader) readLine(line string) error {
	line = r.unwrap(line)
	prefix, _, hasJSON := strings.Cut(line, `{"`)
	prefix, _, isCheck := strings.Cut(prefix, authorizerMark)
	prefix, _, isRequest := strings.Cut(prefix, requestMark)
	message := line[len(prefix):]
	isQuoted := strings.HasSuffix(prefix, `"`) && quoted.MatchString(prefix)
	switch {
	case isQuoted && (isCheck || isRequest):
		return r.readQuoted(prefix, message)
	case isRequest:
		return r.readRequest(prefix, message[len(requestMark):])
	case isCheck:
		return r.readCheck(prefix, message)
	case hasJSON && validJSON(message):
		return r.readJSON(prefix, gjson.Parse(message))
	case isPartOfEntry(line):
		return errCutOff
	}
	r.logins.read(line)
	return nil
}

func isPartOfEntry(line string) bool {
	for _, part := range []string{authorizerMark, "resourceRefCount", "requestApiKey"} {
		if strings.Contains(line, part) {
			return true
		}
	}
	return decisionPart.MatchString(line)
}

// unwrap undoes the splitting of long lines by container runtimes.
func (r *reader) unwrap(line string) string {
	const partial, full = "stdout P ", "stdout F " // CRI
	stamp, rest, _ := strings.Cut(line, " ")
	if isPartial := strings.HasPrefix(rest, partial); isPartial || strings.HasPrefix(rest, full) {
		line = stamp + " " + r.join(rest[len(partial):], isPartial)
	}
	const start = 200
	if len(line) > pieceSize && dockerTime.MatchString(line[:start]) { // docker logs -t repeats the time for each piece
		line = line[:start] + dockerTime.ReplaceAllString(line[start:], "")
	}
	return line
}

// join returns the line that ends with this piece, or "" if more pieces follow.
func (r *reader) join(piece string, more bool) string {
	room := MaxLine - len(r.partialLine)
	r.partialLine = append(r.partialLine, piece[:min(len(piece), room)]...)
	if more {
		return ""
	}
	line := string(r.partialLine)
	r.partialLine = r.partialLine[:0]
	return line
}

// readQuoted reads a message whose opening quote ends the prefix.
func (r *reader) readQuoted(prefix, message string) error {
	literal, _ := strconv.QuotedPrefix(`"` + message)
	text, err := strconv.Unquote(literal)
	if err != nil {
		return errCutOff
	}
	return r.readLine(quoted.ReplaceAllString(prefix, "") + text + message[len(literal)-1:])
}

// readJSON reads the object of a JSON layout or a log collector as a plain line: time, level, message and logger.
func (r *reader) readJSON(prefix string, object gjson.Result) error {
	if m := object.Get("MESSAGE"); m.Exists() && m.Type != gjson.String {
		return errors.New("journalctl left out the message, as it is long or has control characters; use --all --output cat")
	}
	first := func(fields string) string { return object.Get("[" + fields + "].0").Str }
	message := first("message,msg,MESSAGE,short_message,textPayload,line,log")
	if hasMark(object.Raw) && !hasMark(message) {
		return errors.New("the entry is in a JSON field that is not read; extract that field with jq -r")
	}
	if first("stream") == "stdout" { // Docker's json-file
		hasPieceSize := len(message) >= pieceSize && len(message) < pieceSize+8
		message = r.join(message, hasPieceSize && !strings.HasSuffix(message, "\n"))
	}
	at := first(`time,Time,\@timestamp,timestamp`)
	if seconds := cmp.Or(object.Get("instant.epochSecond").Int(), object.Get("timeMillis").Int()/1000); seconds > 0 {
		at = time.Unix(seconds, 0).UTC().Format(time.RFC3339)
	}
	severity := first(`Severity,level,log\.level`)
	logger := first(`logger,loggerName,LoggerName,logger_name,log\.logger`)
	err := r.readLine(prefix + strings.Join([]string{at, severity, strings.TrimRight(message, "\r\n"), logger}, " "))
	r.logins.readException(object.Raw) // a JSON layout has it in a field of its own
	return err
}

func hasMark(text string) bool {
	return strings.Contains(text, authorizerMark) || strings.Contains(text, requestMark)
}

// validJSON leaves long texts to the slower parser, which limits the depth of its recursion.
func validJSON(text string) bool {
	if len(text) > 1<<20 {
		return json.Valid([]byte(text))
	}
	return gjson.Valid(text)
}
