"k3s"
