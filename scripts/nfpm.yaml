# The .deb and .rpm packages. package.sh sets the variables, and runs nfpm in a directory with the content of the archive.
name: brokerlab
version: ${VERSION}
arch: ${ARCH}
section: net
maintainer: The brokerlab authors
license: Apache-2.0
description: |-
  Testbed for Kafka connections
  Tests ACLs, connection limits and client behaviour against brokers in a lab of
  Linux network namespaces.
overrides: # Apache Kafka needs the Java tools, and acls diff --base needs git
  deb:
    suggests: [default-jdk-headless, maven, jattach, git, bash-completion]
  rpm:
    suggests: [java-devel, maven, git, bash-completion]
contents:
  - {src: brokerlab, dst: /usr/bin/brokerlab}
  - {src: completions/brokerlab.bash, dst: /usr/share/bash-completion/completions/brokerlab}
  - {src: completions/brokerlab.fish, dst: /usr/share/fish/vendor_completions.d/brokerlab.fish}
  - {dst: /usr/share/doc/brokerlab, type: dir}
  - {src: README.md, dst: /usr/share/doc/brokerlab/README.md}
  - {src: CHANGELOG.md, dst: /usr/share/doc/brokerlab/CHANGELOG.md}
  - {src: ARCHITECTURE.md, dst: /usr/share/doc/brokerlab/ARCHITECTURE.md}
  - {src: CONTRIBUTING.md, dst: /usr/share/doc/brokerlab/CONTRIBUTING.md}
  - {src: docs, dst: /usr/share/doc/brokerlab/docs, type: tree}
  - {src: examples, dst: /usr/share/doc/brokerlab/examples, type: tree}

  - {packager: deb, src: completions/brokerlab.zsh, dst: /usr/share/zsh/vendor-completions/_brokerlab}
  - {packager: deb, src: LICENSE, dst: /usr/share/doc/brokerlab/copyright}
  - {packager: deb, src: THIRD-PARTY-LICENSES, dst: /usr/share/doc/brokerlab/THIRD-PARTY-LICENSES}

  - {packager: rpm, src: completions/brokerlab.zsh, dst: /usr/share/zsh/site-functions/_brokerlab}
  - {packager: rpm, dst: /usr/share/licenses/brokerlab, type: dir}
  - {packager: rpm, src: LICENSE, dst: /usr/share/licenses/brokerlab/LICENSE, type: license}
  - {packager: rpm, src: THIRD-PARTY-LICENSES, dst: /usr/share/licenses/brokerlab/THIRD-PARTY-LICENSES, type: license}
