# NICO replaces this file with the cluster's members. This placeholder lets you evaluate the flake
# without a cluster. To test a machine's configuration, list the machine here:
#
#   controlPlane = [ { name = "cp-01"; ip = "10.0.0.11"; hostname = "cp-01.lan"; } ];
{
  clusterName = "none";
  name = "none";
  controlPlane = [ ];
  workers = [ ];
}
