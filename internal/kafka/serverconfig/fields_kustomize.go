package serverconfig

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/brokerlab/brokerlab/internal/base/textfile"
	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
	"github.com/brokerlab/brokerlab/internal/kafka/kubefile"
)

// addKustomization adds the kustomization beside the first of a cluster's resources. It can rename, patch or drop them.
func (r *fieldReader) addKustomization(cluster []kubefile.Node, check func(path string) error) {
	dir := filepath.Dir(cluster[0].File)
	isOfOthers := func(entry any) bool {
		path, _ := entry.(string)
		return !slices.ContainsFunc(cluster, func(n kubefile.Node) bool {
			below, err := filepath.Rel(filepath.Join(dir, path), n.File)
			return err == nil && filepath.IsLocal(below)
		})
	}
	for _, name := range []string{"kustomization.yaml", "kustomization.yml", "Kustomization"} {
		path := filepath.Join(dir, name)
		text, err := readIfPresent(path, check)
		r.err = cmp.Or(r.err, err)
		for document, mistake := range kubefile.Read(path, []byte(text)) {
			if mistake != nil {
				r.err = cmp.Or[error](r.err, mistake)
				break
			}
			// The generators make other resources, and may hold secrets.
			fields := r.members("kustomization", document.Node, "apiVersion", "kind", "configMapGenerator", "secretGenerator", "generatorOptions")
			if resources, isList := fields["resources"].([]any); isList {
				fields["resources"] = slices.DeleteFunc(resources, isOfOthers)
			}
			r.add("kustomization", "kustomization", document.Node, fields)
		}
	}
}

// readIfPresent returns the text of a file, or "" if there is no regular file.
func readIfPresent(path string, check func(path string) error) (string, error) {
	info, err := os.Stat(path)
	if err == nil && check != nil {
		err = check(path)
	}
	var content []byte
	if err == nil && info.Mode().IsRegular() {
		content, err = javaprops.ReadFile(path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return textfile.Text(content), err
}
