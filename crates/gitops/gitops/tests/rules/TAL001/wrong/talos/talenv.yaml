talosVersion: v1.10.3
kubernetesVersion: 1.33
