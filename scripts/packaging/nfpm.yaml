# The .deb and the .rpm. package.go sets the variables.
name: holdfast
version: ${VERSION}
arch: ${ARCH}
section: database
maintainer: Holdfast
description: |-
  Highly available, Redis-compatible store
  Holdfast replicates sessions and other keys with Raft, and its agent fails
  over between nodes without the application noticing.
contents:
  - {src: "${PROGRAM}", dst: /usr/bin/holdfast, expand: true, file_info: {mode: 0755}}
  - {src: scripts/packaging/holdfast.service, dst: /usr/lib/systemd/system/holdfast.service, file_info: &public {mode: 0644}}
  - {src: scripts/packaging/holdfast-agent.service, dst: /usr/lib/systemd/system/holdfast-agent.service, file_info: *public}
  - {dst: /etc/holdfast, type: dir, file_info: {mode: 0755}}
  - {src: "${GENERATED}/holdfast.conf", dst: /etc/holdfast/holdfast.conf, expand: true, type: config|noreplace, file_info: &private {mode: 0640, group: holdfast}}
  - {src: "${GENERATED}/agent.env", dst: /etc/holdfast/agent.env, expand: true, type: config|noreplace, file_info: *private}
  - {src: scripts/packaging/s3.env, dst: /etc/holdfast/s3.env, type: config|noreplace, file_info: *private}
  - {src: "${GENERATED}/completion.bash", dst: /usr/share/bash-completion/completions/holdfast, expand: true, file_info: *public}
  - {src: "${GENERATED}/completion.fish", dst: /usr/share/fish/vendor_completions.d/holdfast.fish, expand: true, file_info: *public}
  - {src: "${GENERATED}/completion.zsh", dst: /usr/share/zsh/vendor-completions/_holdfast, expand: true, file_info: *public, packager: deb}
  - {src: "${GENERATED}/completion.zsh", dst: /usr/share/zsh/site-functions/_holdfast, expand: true, file_info: *public, packager: rpm}
  - {src: "${GENERATED}/doc", dst: /usr/share/doc/holdfast, expand: true, type: tree}
  - {src: "${GENERATED}/holdfast.1.gz", dst: /usr/share/man/man1/holdfast.1.gz, expand: true, file_info: *public}
  # Minimal systems leave /usr/share/doc out.
  - {src: scripts/monitoring/alerts.yml, dst: /usr/share/holdfast/alerts.yml, file_info: *public}
  - {src: scripts/monitoring/dashboard.json, dst: /usr/share/holdfast/dashboard.json, file_info: *public}
scripts:
  preinstall: scripts/packaging/preinstall.sh # after upgrade-guard.sh
  postinstall: scripts/packaging/postinstall.sh
  preremove: scripts/packaging/preremove.sh
  postremove: scripts/packaging/postremove.sh
deb:
  predepends: [passwd]
rpm:
  buildhost: localhost # not the name of whoever's machine built it
overrides:
  rpm:
    depends: [/usr/sbin/useradd]
