talosVersion: v1.10.3
kubernetesVersion: v1.33.1
