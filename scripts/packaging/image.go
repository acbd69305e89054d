package main

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

type object = map[string]any

const imageUser = 65532

// imageConfig returns the container image's runtime configuration. It must match the Dockerfile; TestRelease compares
// the two.
func imageConfig() object {
	return object{
		"User":         fmt.Sprintf("%d:%d", imageUser, imageUser),
		"Entrypoint":   []string{"/holdfast"},
		"Env":          []string{"HOLDFAST_DIR=/data", "HOLDFAST_IMAGE_LISTEN=:6379", "HOLDFAST_HTTP=:8080", "TMPDIR=/data"},
		"ExposedPorts": object{"6379/tcp": object{}, "16379/tcp": object{}, "8080/tcp": object{}},
		"Volumes":      object{"/data": object{}},
		"Healthcheck": object{"Test": []string{"CMD", "/holdfast", "health", "127.0.0.1:8080"},
			"Interval": 5 * time.Second, "Timeout": 3 * time.Second, "StartPeriod": 30 * time.Second, "Retries": 3},
	}
}

// image writes the image holdfast:VERSION as an OCI image layout (github.com/opencontainers/image-spec) in a tar file.
func (r *release) image(p platform) error {
	binary, err := r.binary(p)
	if err != nil {
		return err
	}
	layer := r.tar([]file{
		{name: noticesName, mode: 0o644, data: r.notices},
		{name: "data/", mode: 0o755, owner: imageUser},
		{name: "holdfast", mode: 0o755, data: binary},
		{name: "secret/", mode: 0o755, owner: imageUser},
	})
	files := []file{{name: "blobs/", mode: 0o755}, {name: "blobs/sha256/", mode: 0o755}}
	addBlob := func(kind string, data []byte) (descriptor object, path string) {
		path = "blobs/" + strings.Replace(digest(data), ":", "/", 1)
		files = append(files, file{name: path, mode: 0o644, data: data})
		return object{"mediaType": "application/vnd.oci.image." + kind, "digest": digest(data), "size": len(data)}, path
	}
	system, arch := p.split()
	settings := imageConfig()
	settings["Labels"] = object{"org.opencontainers.image.title": "holdfast", "org.opencontainers.image.version": r.version}
	packed, layerPath := addBlob("layer.v1.tar+gzip", compress(layer))
	config, configPath := addBlob("config.v1+json", encode(object{"created": r.date, "os": system, "architecture": arch, "config": settings,
		"rootfs": object{"type": "layers", "diff_ids": []string{digest(layer)}}}))
	manifest, _ := addBlob("manifest.v1+json", encode(object{"schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json",
		"config": config, "layers": []object{packed}}))

	tag := "holdfast:" + r.version
	manifest["platform"] = object{"os": system, "architecture": arch}
	// containerd stores an image under this annotation, so it has to be the full name to which a kubelet expands the
	// bare tag.
	manifest["annotations"] = object{"io.containerd.image.name": "docker.io/library/" + tag, "org.opencontainers.image.ref.name": r.version}
	return r.write(r.name(p)+".oci.tar", r.tar(append(files,
		file{name: "oci-layout", mode: 0o644, data: encode(object{"imageLayoutVersion": "1.0.0"})},
		file{name: "index.json", mode: 0o644, data: encode(object{"schemaVersion": 2, "manifests": []object{manifest}})},
		// Docker's classic image store reads only manifest.json, not the OCI index.
		file{name: "manifest.json", mode: 0o644, data: encode([]object{{"Config": configPath, "RepoTags": []string{tag}, "Layers": []string{layerPath}}})},
	)))
}

func digest(data []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(data)) }

func encode(v any) []byte {
	data, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return data
}
