# The Kubernetes distribution, which is the name of a file in modules/. It cannot be changed once
# the cluster exists.
"k3s"
