package kafkahome

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// unreadPOM matches Maven's warning about an artifact whose dependencies it leaves out. The groups are the artifact's
// coordinates, GROUP:NAME:TYPE[:CLASSIFIER]:VERSION, and "missing" or "invalid".
var unreadPOM = regexp.MustCompile(`The POM for (\S+) is (missing|invalid)`)

// checkPOMs returns an error if Maven could not read the POM of an artifact in the directory libs. Maven only warns of
// that. The POMs of its own plugins do not matter.
func (l *mavenLog) checkPOMs(libs string) error {
	files, err := os.ReadDir(libs)
	if err != nil {
		return err
	}
	for _, warning := range l.unreadPOMs {
		coordinates := strings.Split(warning[1], ":")
		if len(coordinates) < 4 {
			continue
		}
		group, artifact := coordinates[0], coordinates[1]+"-"+coordinates[len(coordinates)-1]
		for _, f := range files {
			name := strings.TrimSuffix(f.Name(), filepath.Ext(f.Name()))
			if name == artifact || strings.HasPrefix(name, artifact+"-") {
				return fmt.Errorf("%s.pom is %s\nWithout that POM of %s, the release would lack jars.\n"+
					"Correct it in Maven's repository, remove any copy from ~/.m2/repository, and fetch again", artifact, warning[2], group)
			}
		}
	}
	return nil
}
