# Machines whose files in hosts/ differ in architecture, boot loader, network service and packages.
let
  node = name: {
    inherit name;
    ip = "${name}.lan";
    hostname = "${name}.lan";
  };
in
{
  clusterName = "home";
  name = "home";
  controlPlane = [ (node "arm") ];
  workers = map node [
    "arm-older"
    "board"
    "custom"
  ];
}
