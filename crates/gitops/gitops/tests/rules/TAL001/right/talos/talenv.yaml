talosVersion: v1.10.3-beta.1
kubernetesVersion: v1.33.1
