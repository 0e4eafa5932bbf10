package kafkatools

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
)

func TestExceptionClassesAreThoseOfKafkasErrors(t *testing.T) {
	t.Parallel()
	home, err := kafkahome.Find(kafkahome.Default)
	noCompiler := kafkahome.CheckProgram(kafkahome.Program("javac", os.Getenv)) // running a source file needs a JDK
	if err = errors.Join(err, kafkahome.CheckJava(), noCompiler); err != nil {
		t.Skip("missing dependency:", err)
	}
	line := home.JavaWith([]string{"-XX:TieredStopAtLevel=1"}, filepath.Join("testdata", "PrintErrors.java"))
	java := exec.CommandContext(t.Context(), line[0], line[1:]...)
	var stderr strings.Builder
	java.Stderr = &stderr
	out, err := java.Output()
	if err != nil {
		t.Fatalf("%v: %v\n%s", line, err, &stderr)
	}
	rows := strings.Split(strings.TrimSpace(string(out)), "\n")
	if got := len(javaClasses()); got != len(rows) {
		t.Errorf("the table has %d errors, Kafka has %d", got, len(rows))
	}
	for _, row := range rows {
		var code int16
		var want string
		if _, err := fmt.Sscan(row, &code, &want); err != nil {
			t.Fatalf("%q: %v", row, err)
		}
		if got := javaClass(code); got != want {
			t.Errorf("javaClass(%d) = %s, want %s", code, got, want)
		}
	}
}

func TestAnUnknownErrorCodeIsAnUnknownServerException(t *testing.T) {
	t.Parallel()
	const want = "org.apache.kafka.common.errors.UnknownServerException: from the future"
	if got := javaError(9999, new("from the future")); got.Error() != want {
		t.Errorf("javaError(9999) = %v, want %s", got, want)
	}
}
