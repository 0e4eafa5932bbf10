package container

import (
	"fmt"
	"path"
	"regexp"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/brokerlab/brokerlab/internal/base/yamltext"
)

// ConfigMaps returns the data of a ConfigMap, or nil if it is not known.
type ConfigMaps func(name string) map[string]string

// ConfigMapPath stands in [Mounts] for an entry of a ConfigMap or Secret, or with an empty key for all of them.
func ConfigMapPath(name, key string) string { return path.Join("ConfigMap", name, key) }

// podSpec is the spec of a pod, or of a workload that has a template of one.
type podSpec struct {
	Template    *struct{ Spec podSpec }
	JobTemplate *struct{ Spec podSpec } `yaml:"jobTemplate"`

	Suspend, Replicas, Parallelism string

	InitContainers []podContainer `yaml:"initContainers"`
	Containers     []podContainer
	Volumes        []podVolume
}

func (s *podSpec) startsNoPods() bool {
	return s.Suspend == "true" || s.Replicas == "0" || s.Parallelism == "0"
}

type podContainer struct {
	Name, Image   string
	Command, Args []yaml.Node
	Env           []podVariable
	EnvFrom       []struct {
		Prefix    string
		ConfigMap keyReference `yaml:"configMapRef"`
		Secret    keyReference `yaml:"secretRef"`
	} `yaml:"envFrom"`
	Mounts []struct {
		Name    string
		Path    string `yaml:"mountPath"`
		SubPath string `yaml:"subPath"`
	} `yaml:"volumeMounts"`
}

type podVariable struct {
	Name  yaml.Node
	Value string
	From  map[string]keyReference `yaml:"valueFrom"`
}

type keyReference struct{ Name, Key string }

type podVolume struct {
	Name      string
	ConfigMap struct {
		Name  string
		Items []struct{ Key, Path string }
	} `yaml:"configMap"`
	Secret struct {
		Name string `yaml:"secretName"`
	}
}

// ParsePod reads the containers of a Pod, Job, CronJob, Deployment or similar resource. Values from a Secret are not known.
func ParsePod(file string, resource *yaml.Node, configMaps ConfigMaps) ([]Service, error) {
	var workload struct{ Spec podSpec }
	if err := resource.Decode(&workload); err != nil {
		return nil, YAMLError(file, yamltext.NewError(nil, err))
	}
	spec := workload.Spec
	stopped := spec.startsNoPods()
	if spec.JobTemplate != nil {
		spec = spec.JobTemplate.Spec
		stopped = stopped || spec.startsNoPods()
	}
	if spec.Template != nil {
		spec = spec.Template.Spec
	}
	containers := slices.Concat(spec.InitContainers, spec.Containers)
	services := make([]Service, len(containers))
	inserted := 0
	for i := range containers {
		c := &containers[i]
		s := &services[i]
		s.Name = c.Name
		s.Image = Variable{Value: c.Image, File: file, Line: resource.Line}
		s.Optional = stopped
		s.Partial = c.Image == ""
		s.Mounts = c.mounts(spec.Volumes)
		c.setVariables(s, configMaps, &inserted)
		words := slices.Concat(c.Command, c.Args)
		for k := range words {
			word := &words[k]
			if word.Alias != nil {
				word = word.Alias
			}
			text := s.expandReferences(word.Value, &inserted)
			s.addArgs(Variable{Value: text, File: file, Line: word.Line}, text)
		}
		s.Command = s.Written.Value
	}
	return services, nil
}

func (c *podContainer) setVariables(s *Service, configMaps ConfigMaps, inserted *int) {
	s.Variables = map[string]Variable{}
	for _, source := range c.EnvFrom {
		name := source.ConfigMap.Name + source.Secret.Name
		s.EnvFiles = append(s.EnvFiles, name)
		data := configMaps(source.ConfigMap.Name)
		if data == nil {
			s.Err = fmt.Errorf("%s:%d: envFrom: the variables of %.100q are not known", s.Image.File, s.Image.Line, name)
			clear(s.Variables) // it may replace any of them
		}
		for key, value := range data {
			s.Variables[source.Prefix+key] = Variable{Name: source.Prefix + key, Value: value, File: s.Image.File, Line: s.Image.Line}
		}
	}
	for i := range c.Env {
		entry := &c.Env[i]
		v := Variable{Name: entry.Name.Value, File: s.Image.File, Line: entry.Name.Line}
		source := entry.From["configMapKeyRef"]
		value, found := configMaps(source.Name)[source.Key]
		switch {
		case len(entry.From) == 0:
			v.Value = s.expandReferences(entry.Value, inserted)
		case found:
			v.Value = value
		default:
			v.Value = Placeholder
			v.Unknown = fmt.Sprint("it comes from ", entry.From)
		}
		s.Variables[v.Name] = v
	}
}

var podReference = regexp.MustCompile(`\$\$|\$\([^)]*\)`)

var podVariableName = regexp.MustCompile(`\A[\w.-]+\z`)

// expandReferences replaces $(NAME) and $$ as Kubernetes does. A reference to a variable that is not set stays as it is.
func (s *Service) expandReferences(text string, inserted *int) string {
	return podReference.ReplaceAllStringFunc(text, func(written string) string {
		if written == "$$" {
			return "$"
		}
		name := written[len("$(") : len(written)-1]
		v, set := s.Variables[name]
		*inserted += len(v.Value)
		switch {
		case *inserted > maxExpanded:
			return Placeholder
		case set:
			return v.Value
		case s.Err != nil && podVariableName.MatchString(name):
			return Placeholder
		}
		return written
	})
}

func (c *podContainer) mounts(volumes []podVolume) Mounts {
	mounts := Mounts{}
	for _, mount := range c.Mounts {
		i := slices.IndexFunc(volumes, func(v podVolume) bool { return v.Name == mount.Name })
		if i < 0 {
			continue
		}
		name := volumes[i].ConfigMap.Name + volumes[i].Secret.Name
		items := volumes[i].ConfigMap.Items
		if name != "" && len(items) == 0 {
			mounts[path.Clean(mount.Path)] = ConfigMapPath(name, mount.SubPath)
		}
		for _, item := range items {
			switch mount.SubPath {
			case "":
				mounts[path.Join(mount.Path, item.Path)] = ConfigMapPath(name, item.Key)
			case item.Path:
				mounts[path.Clean(mount.Path)] = ConfigMapPath(name, item.Key)
			}
		}
	}
	return mounts
}
