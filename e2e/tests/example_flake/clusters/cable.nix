# Machines whose addresses mean something on one cable only.
rec {
  clusterName = "home";
  name = "home";
  join = builtins.head controlPlane;
  controlPlane = [
    {
      name = "cp-01";
      ip = "fe80::11%eth0";
      hostname = "cp-01.lan";
    }
  ];
  workers = [
    {
      name = "w-01";
      ip = "169.254.7.21";
      hostname = "w-01.lan";
    }
    {
      name = "w-02";
      ip = "fd00::22%eth0";
      hostname = "w-02.lan";
    }
  ];
}
