package kafkahome

import (
	"cmp"
	"os"
)

// PythonVariable names the Python that has confluent-kafka, if that is not python3 in PATH.
const PythonVariable = "BROKERLAB_PYTHON"

// Python returns the interpreter that runs the clients of librdkafka.
func Python() string { return cmp.Or(os.Getenv(PythonVariable), "python3") }
