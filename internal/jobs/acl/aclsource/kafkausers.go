package aclsource

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/jobs/acl/filekind"
	"github.com/brokerlab/brokerlab/internal/kafka/kubefile"
)

// kafkaUser is what decides, besides its ACLs, whether a KafkaUser gets access.
type kafkaUser struct {
	file *input
	line int

	name, namespace, cluster string
	authentication           string // "" if it has none
	hasACLs, paused          bool
}

func kafkaUserOf(res resource) kafkaUser {
	metadata := res.Get("metadata")
	spec := res.Get("spec")
	user := kafkaUser{
		file: res.file, line: res.Line, hasACLs: len(spec.Get("authorization", "acls").Items()) > 0,
		name: metadata.Get("name").Text(), namespace: metadata.Get("namespace").Text(),
		cluster: metadata.Get("labels", kubefile.ClusterLabel).Text(),
		paused:  strings.EqualFold(metadata.Get("annotations", "strimzi.io/pause-reconciliation").Text(), "true"),
	}
	if authentication := spec.Get("authentication"); authentication.Exists() {
		var fields map[string]any
		_ = authentication.YAML().Decode(&fields) // package aclfile refuses a field of the wrong type
		user.authentication = fmt.Sprint(fields)
	}
	return user
}

// principals returns those that the user may have, with a password and with a certificate.
func (u kafkaUser) principals() []string { return []string{"User:" + u.name, "User:CN=" + u.name} }

// userOperator is the User Operator of a Kafka resource.
type userOperator struct {
	place, cluster string
	deployed       bool
	watches        string // the namespace, or "" if it is not known
}

func userOperatorOf(res resource) userOperator {
	o := userOperator{place: res.Place(), cluster: res.Name()}
	n := res.Get("spec", "entityOperator", "userOperator")
	o.deployed = n.Exists()
	if o.deployed {
		o.watches = cmp.Or(n.Get("watchedNamespace").Text(), res.Namespace())
	}
	return o
}

// userOperators returns those of the files, or only that of the Kafka resource which --properties or a config-file names.
func (r *reader) userOperators() (operators []userOperator) {
	for _, res := range r.kubernetes.clusters {
		operators = append(operators, userOperatorOf(res))
	}
	hasGivenSettings := r.options.Properties != "" || r.options.IgnoreSettings
	if !hasGivenSettings || r.Config == nil || r.Config.Release.Resource == "" {
		return operators
	}
	given := r.Config.Release
	isAnother := func(o userOperator) bool { return o.cluster != given.Resource || o.watches != given.UserNamespace }
	if operators = slices.DeleteFunc(operators, isAnother); len(operators) > 0 {
		return operators
	}
	return []userOperator{{place: r.SettingsFrom, cluster: given.Resource, deployed: true, watches: given.UserNamespace}}
}

// checkKafkaUsers finds the KafkaUsers that Strimzi would not apply, and makes a gap of each file's first that has ACLs.
func (r *reader) checkKafkaUsers() {
	operators := r.userOperators()
	hasSettings := r.Config != nil && r.WholeConfig()
	hasKustomization := slices.ContainsFunc(r.inputs, (*input).isKustomization)
	reported := map[*input]bool{}
	appliedIn := map[string]*input{} // by the user's name
	for _, user := range r.kubernetes.users {
		if r.whyIgnored(user, operators) == "" {
			appliedIn[user.name] = user.file
		}
	}
	for _, user := range r.kubernetes.users {
		why := r.whyIgnored(user, operators)
		if why == "" {
			continue
		}
		message := fmt.Sprintf("%s: Strimzi ignores the KafkaUser %.100q: %s", user.file.place(user.line), user.name, why)
		isUnknown := hasKustomization && !user.paused
		if isUnknown {
			message = fmt.Sprintf("%s: the label strimzi.io/cluster and the namespace of the KafkaUser %.100q are "+
				"unknown, because Kustomize may set them: give the output of kustomize build instead of the directory",
				user.file.place(user.line), user.name)
		}
		twin := appliedIn[user.name]
		if hasSettings { // users alone describe no cluster
			r.IgnoredUsers = append(r.IgnoredUsers, IgnoredUser{
				File: user.file.path, Principals: user.principals(), Why: message, IsPaused: user.paused,
				HasTwin: twin != nil && twin != user.file,
			})
		}
		if user.hasACLs && !reported[user.file] {
			reported[user.file] = true
			r.addGap(user.file, gap{message: message, isSelfContained: true, mayApply: isUnknown})
		}
	}
	own := operatorsOf(r.set.StrimziCluster(), operators)
	if len(own) > 0 && !slices.ContainsFunc(own, func(o userOperator) bool { return o.deployed }) {
		r.warn(own[0].place + ": the Kafka resource has no userOperator, so the KafkaUsers apply only if a User Operator is deployed on its own")
	}
}

// isKustomization reports whether Kustomize may change other files by this one.
func (in *input) isKustomization() bool {
	isVisibleFile := in.owner == nil && !in.hidden
	return in.kind == filekind.Overlay && isVisibleFile && filekind.IsKustomize(in.relPath, in.text)
}

func operatorsOf(cluster string, all []userOperator) []userOperator {
	return slices.DeleteFunc(slices.Clone(all), func(o userOperator) bool { return o.cluster != cluster })
}

// whyIgnored says why no User Operator of the files applies a user, or returns "".
func (r *reader) whyIgnored(user kafkaUser, operators []userOperator) string {
	own := operatorsOf(user.cluster, operators)
	mayWatch := func(o userOperator) bool {
		return o.watches == "" || user.namespace == "" || o.watches == user.namespace
	}
	switch {
	case user.paused:
		return "its reconciliation is paused"
	case user.cluster == "" && r.set.StrimziCluster() != "":
		return "it has no label strimzi.io/cluster"
	case len(operators) == 0, slices.ContainsFunc(own, mayWatch):
		return ""
	case len(own) == 0:
		return fmt.Sprintf("its label strimzi.io/cluster is %.100q, not the name of the Kafka resource at %s", user.cluster, operators[0].place)
	}
	return fmt.Sprintf("it is in the namespace %.100q, and the User Operator of %s watches %.100q", user.namespace, own[0].place, own[0].watches)
}

// compareKafkaUsers finds the users whose credentials or place changed, and the logins that come or go. In versions of a
// directory, a user is compared only with that of the same file.
func (c *comparison) compareKafkaUsers() {
	for _, sides := range [][2]*reader{{c.after, c.before}, {c.before, c.after}} {
		keyOf := func(user kafkaUser) [2]string {
			if c.areVersions {
				return [2]string{user.name, user.file.relPath}
			}
			return [2]string{user.name}
		}
		others := map[[2]string][]kafkaUser{}
		for _, user := range sides[1].kubernetes.users {
			others[keyOf(user)] = append(others[keyOf(user)], user)
		}
		for _, user := range sides[0].kubernetes.users {
			if !c.lostFiles[user.file.relPath] {
				c.compareKafkaUser(user, others[keyOf(user)], sides[0] == c.after)
			}
		}
	}
}

// compareKafkaUser compares a user with those of its name on the other side.
func (c *comparison) compareKafkaUser(user kafkaUser, others []kafkaUser, isAfter bool) {
	// An export, or a file that is compared with another form of its ACLs, often lacks these fields.
	areVersions := c.areVersions || (len(c.pairs) == 1 && c.pairs[0].hasOneKind())
	agree := func(a, b string) bool { return a == b || (!areVersions && min(a, b) == "") }
	samePlace := func(other kafkaUser) bool {
		return agree(user.namespace, other.namespace) && agree(user.cluster, other.cluster)
	}
	sameLogin := func(other kafkaUser) bool { return agree(user.authentication, other.authentication) }
	report := func(weight Weight, what string) {
		c.doubtFile(user.file, weight, fmt.Sprintf("%s: the KafkaUser %.100q %s", user.file.place(user.line), user.name, what+reviewYourself))
	}
	switch {
	case len(others) == 0:
		i, hasDoubt := c.reported[user.file.relPath]
		isReported := hasDoubt && !c.Doubts[i].OnlyGains
		if user.authentication != "" && areVersions && !isReported {
			text := fmt.Sprintf("%s: the KafkaUser %.100q is only on this side, which changes who can log in", user.file.place(user.line), user.name)
			c.addDoubt(text, Doubt{Text: text + reviewYourself, OnlyGains: isAfter, Login: user.principals()})
		}
	case !slices.ContainsFunc(others, samePlace):
		report(Uncompared, "has another namespace or cluster, so another User Operator or none applies it")
	case !slices.ContainsFunc(others, sameLogin):
		report(Minor, "has other credentials, or none")
	}
}
