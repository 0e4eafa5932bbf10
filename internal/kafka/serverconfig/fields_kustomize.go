package serverconfig

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/brokerlab/brokerlab/internal/base/textfile"
	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
	"github.com/brokerlab/brokerlab/internal/kafka/kubefile"
)

// addKustomizations adds those beside the resources of a cluster, and above them up to the file or directory that was
// named. They can rename, patch or drop the resources.
func (r *fieldReader) addKustomizations(named string, cluster []kubefile.Node, check func(path string) error) {
	seen := map[string]bool{}
	for _, n := range cluster {
		for dir := filepath.Dir(n.File); !seen[dir]; dir = filepath.Dir(dir) {
			seen[dir] = true
			key := "kustomization"
			if relative, _ := filepath.Rel(filepath.Dir(cluster[0].File), dir); relative != "." { // both begin with named
				key += "." + filepath.ToSlash(relative) + "/"
			}
			for _, name := range []string{"kustomization.yaml", "kustomization.yml", "Kustomization"} {
				r.addKustomization(key, filepath.Join(dir, name), cluster, check)
			}
			if !isWithin(filepath.Dir(dir), named) {
				break
			}
		}
	}
}

// isWithin reports whether a path is another, or below it.
func isWithin(path, other string) bool {
	below, err := filepath.Rel(other, path)
	return err == nil && filepath.IsLocal(below)
}

// addKustomization adds one file, without what it says about other resources. That may hold secrets.
func (r *fieldReader) addKustomization(key, path string, cluster []kubefile.Node, check func(path string) error) {
	isOtherResource := func(entry any) bool {
		name, _ := entry.(string)
		return !slices.ContainsFunc(cluster, func(n kubefile.Node) bool { return isWithin(n.File, filepath.Join(filepath.Dir(path), name)) })
	}
	text, err := readIfPresent(path, check)
	r.err = cmp.Or(r.err, err)
	for document, mistake := range kubefile.Read(path, []byte(text)) {
		if mistake != nil {
			r.err = cmp.Or[error](r.err, mistake)
			return
		}
		fields := r.members("kustomization", document.Node, "apiVersion", "kind", "configMapGenerator", "secretGenerator", "generatorOptions")
		if resources, isList := fields["resources"].([]any); isList {
			fields["resources"] = slices.DeleteFunc(resources, isOtherResource)
		}
		if patches, isList := fields["patches"].([]any); isList {
			patches = slices.DeleteFunc(patches, isOtherPatch)
			fields["patches"] = patches
			if len(patches) == 0 {
				delete(fields, "patches")
			}
		}
		r.add(key, "kustomization", document.Node, fields)
	}
}

var (
	plainKind = regexp.MustCompile(`\A\w+\z`)
	patchKind = regexp.MustCompile(`(?m)^kind: *(\w+)$`)
)

// isOtherPatch reports whether an entry of patches is known to be for another kind than those of a cluster.
func isOtherPatch(entry any) bool {
	fields, _ := entry.(map[string]any)
	target, _ := fields["target"].(map[string]any)
	kind, _ := target["kind"].(string)
	text, _ := fields["patch"].(string)
	if kinds := patchKind.FindAllStringSubmatch(text, -1); target == nil && len(kinds) == 1 {
		kind = kinds[0][1]
	}
	return plainKind.MatchString(kind) && kind != kubefile.Kafka && kind != kubefile.NodePool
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
